/**
 * Mixes the editor's actions, by mouse and keyboard, with another client's writes. A model tracks the
 * versions that the user has accepted: a write or delete must replace those, and no others.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Page } from 'playwright-core';
import type { QuorateClient } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { launchBrowser, skipWithoutBrowser } from '../../support/dashboard/browser.ts';
import { keyPanelOf } from '../../support/dashboard/key-panel.ts';
import { testSeed } from '../../support/seed.ts';
import { SeededRandom } from '../../support/simulated-time.ts';

const keys = ['a', 'b'] as const;
const verbs = ['Read', 'Write', 'Delete'] as const;
type Verb = (typeof verbs)[number];

const stepsMin = 50;
const stepsMax = 500;
const rarePaths = [
  'write applied',
  'delete applied',
  'write refused after a second read',
  'delete refused after the arrow keys passed over Write',
  'change overtaken in flight',
  'draft written after "Read it"',
  'draft submitted for another key',
  'draft discarded after a conflict',
] as const;

/** A key's version, which is `undefined` if it has no value. */
interface KeyState {
  readonly key: string;
  readonly version: string | undefined;
}

/** A user of the key panel, who remembers what the page may replace. */
class User {
  readonly counts = new Map<(typeof rarePaths)[number], number>();
  readonly log: string[] = [];
  readonly #random = new SeededRandom(testSeed);
  readonly #page: Page;
  readonly #ui: ReturnType<typeof keyPanelOf>;
  readonly #other: QuorateClient;
  #verb: Verb = 'Read';
  #key = 'a';
  #accepted: KeyState | undefined;
  #draft: { key: string; base: KeyState | undefined; isReloaded?: true } | undefined;
  /** The change whose conflict is on screen. */
  #conflict: { readonly key: string; readonly verb: Verb } | undefined;
  /** The key whose read is on screen. */
  #watched: string | undefined;
  #hasPassedOverWrite = false;

  constructor(page: Page, other: QuorateClient) {
    this.#page = page;
    this.#ui = keyPanelOf(page);
    this.#other = other;
  }

  step(): Promise<void> {
    const often = [this.#read, this.#edit, this.#interfere, this.#write, this.#delete];
    const afterConflict = this.#conflict
      ? [this.#readIt, this.#overwrite, this.#overwrite, this.#discard]
      : [];
    const action = this.#random.pick([
      ...often,
      ...afterConflict,
      this.#rereadDraft,
      this.#deleteOutdated,
      this.#typeKey,
      this.#discard,
    ]);
    this.log.push(`${action.name} ${this.#key}`);
    return action.call(this);
  }

  async #read(key = this.#chance(0.85) ? this.#key : this.#random.pick(keys)): Promise<void> {
    if (this.#chance(0.6)) await this.#press(key);
    else {
      await this.#turnTo('Read');
      await this.#ui.key.fill(key);
      await this.#ui.key.press('Enter');
    }
    this.#verb = 'Read';
    this.#key = key;
    await this.#noteRead(key);
  }

  async #edit(): Promise<void> {
    await this.#turnTo('Write');
    await this.#ui.editor.fill(`mine ${this.log.length}`);
    this.#draft = { base: this.#accepted, ...this.#draft, key: this.#key };
  }

  async #interfere(): Promise<void> {
    if (this.#chance(0.15)) return void (await this.#other.delete(this.#key));
    const value = `theirs ${this.log.length}`;
    await this.#other.put(this.#key, value);
    if (this.#watched === this.#key) await this.#ui.shown(value);
  }

  async #rereadDraft(): Promise<void> {
    await this.#edit();
    await this.#interfere();
    await this.#read(this.#key);
    await this.#write();
  }

  async #deleteOutdated(): Promise<void> {
    await this.#discard();
    await this.#read();
    await this.#interfere();
    await this.#delete();
  }

  async #typeKey(): Promise<void> {
    if (this.#chance(0.5)) await this.#edit();
    this.#key = this.#key === 'a' ? 'b' : 'a';
    await this.#ui.key.fill(this.#key);
    if (this.#chance(0.5)) await this.#write();
  }

  async #overwrite(): Promise<void> {
    await this.#readIt();
    await this.#write();
  }

  async #write(): Promise<void> {
    const draft = this.#draft;
    const base = draft === undefined ? this.#accepted : draft.base;
    const wasReadAgain = this.#watched === this.#key && this.#accepted?.version !== base?.version;
    if (draft !== undefined && draft.key !== this.#key)
      this.#count('draft submitted for another key');
    if (await this.#change('Write', base)) {
      this.#count('write applied');
      if (draft?.isReloaded) this.#count('draft written after "Read it"');
      this.#draft = undefined;
    } else if (draft !== undefined) {
      if (wasReadAgain) this.#count('write refused after a second read');
      draft.key = this.#key;
    }
  }

  async #delete(): Promise<void> {
    const wasWatched = this.#watched === this.#key && this.#draft === undefined;
    if (await this.#change('Delete', this.#accepted)) this.#count('delete applied');
    else if (this.#conflict && wasWatched && this.#hasPassedOverWrite)
      this.#count('delete refused after the arrow keys passed over Write');
  }

  async #readIt(): Promise<void> {
    assert(this.#conflict);
    const { key, verb } = this.#conflict;
    await this.#press('Read it');
    this.#key = key;
    await this.#noteRead(key);
    if (this.#draft && verb === 'Write')
      this.#draft = { key, base: this.#accepted, isReloaded: true };
  }

  async #discard(): Promise<void> {
    if (this.#draft === undefined) return;
    if (this.#conflict) this.#count('draft discarded after a conflict');
    await this.#turnTo('Write');
    await this.#press('Discard');
    this.#draft = undefined;
    // Discarding reloads the key that is on screen.
    if (this.#accepted) await this.#noteRead(this.#accepted.key);
  }

  /** Submits a change, checks it against the model, and returns whether it was applied. */
  async #change(verb: 'Write' | 'Delete', base: KeyState | undefined): Promise<boolean> {
    const key = this.#key;
    const accepted = base?.key === key ? base.version : undefined;
    let before = await this.#versionOf(key);
    if (this.#chance(0.2)) {
      await this.#page.route(/Service\/(Put|Delete)$/, async (route) => {
        await this.#other.put(key, 'in flight');
        before = await this.#versionOf(key);
        this.#count('change overtaken in flight');
        await route.fallback();
      });
    }
    await this.#turnTo(verb);
    await this.#press(verb);
    await this.#settle();
    await this.#page.unroute(/Service\/(Put|Delete)$/);
    const after = await this.#versionOf(key);
    const isApplied = after !== before;
    const hasTarget = verb === 'Write' || before !== undefined;
    const problem = isApplied ? 'replaced a version that was not accepted' : 'was refused';
    const steps = this.log.slice(-12).join(', ');
    assert.equal(isApplied, hasTarget && before === accepted, `${verb} ${problem} after ${steps}`);
    if (isApplied || this.#accepted?.key !== key)
      this.#accepted = { key, version: isApplied ? after : undefined };
    // The page may take a delete that follows its own for a double-click, and then shows no conflict.
    const mayBeIgnored = verb === 'Delete' && accepted === undefined;
    this.#conflict = hasTarget && !isApplied && !mayBeIgnored ? { key, verb } : undefined;
    this.#watched = undefined;
    return isApplied;
  }

  async #noteRead(key: string): Promise<void> {
    await this.#settle();
    if (this.#draft?.key !== key) this.#draft = undefined;
    this.#accepted = { key, version: await this.#versionOf(key) };
    this.#conflict = undefined;
    this.#watched = key;
  }

  async #turnTo(verb: Verb): Promise<void> {
    const distance = verbs.indexOf(verb) - verbs.indexOf(this.#verb);
    const byKeyboard = this.#chance(0.6);
    this.#hasPassedOverWrite = byKeyboard && distance === 2;
    if (byKeyboard) {
      for (let count = 0; count < Math.abs(distance); count++)
        await this.#page
          .locator('.verbs :checked')
          .press(distance > 0 ? 'ArrowRight' : 'ArrowLeft');
    } else if (distance !== 0) await this.#ui.turnTo(verb);
    this.#verb = verb;
  }

  #press(name: string): Promise<void> {
    const button = this.#page.locator(`.keys button:text-is(${JSON.stringify(name)})`);
    return this.#chance(0.5) ? button.click() : button.press('Enter');
  }

  #settle(): Promise<void> {
    return this.#page.locator('[type=submit][aria-disabled=false]').waitFor();
  }

  async #versionOf(key: string): Promise<string | undefined> {
    const { value, version } = await this.#other.getEntry(key);
    return value === undefined ? undefined : String(version);
  }

  #chance(probability: number): boolean {
    return this.#random.fraction() < probability;
  }

  #count(path: (typeof rarePaths)[number]): void {
    this.counts.set(path, (this.counts.get(path) ?? 0) + 1);
  }
}

it('replaces only versions that the user has accepted', {
  skip: skipWithoutBrowser,
}, async (context) => {
  const [cluster, browser] = await Promise.all([TestCluster.start({ nodes: 1 }), launchBrowser()]);
  context.after(() => Promise.all([browser.close(), cluster.stop()]));
  const page = await browser.newPage({ viewport: { width: 1_280, height: 1_000 } });
  page.on('dialog', (dialog) => dialog.accept());
  // With a fixed list, the steps do not depend on when the page polls.
  await page.route('**/v1/keys?*', (route) => route.fulfill({ json: { keys } }));
  await page.goto(`http://${cluster.address('replica0')}`);
  await keyPanelOf(page).key.fill('a');
  const user = new User(page, await cluster.connect());
  const missing = () => rarePaths.filter((path) => !user.counts.has(path));
  while (user.log.length < (missing().length > 0 ? stepsMax : stepsMin)) await user.step();
  context.diagnostic(
    `${user.log.length} steps: ${[...user.counts].map((each) => each.join(' ')).join(', ')}`,
  );
  assert.deepEqual(missing(), []);
});
