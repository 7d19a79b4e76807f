/** Writes and deletes from the dashboard, in a real browser with a real node. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import type { Browser, Page, Route } from 'playwright-core';
import { TestCluster } from '../../../src/testing/index.ts';
import { launchBrowser, skipWithoutBrowser } from '../../support/dashboard/browser.ts';
import { keyPanelOf } from '../../support/dashboard/key-panel.ts';
import { until } from '../../support/processes.ts';

const changed = 'The key changed after you read it';
const unread = 'The key has a value that you have not read';
const text = 'text/plain; charset=utf-8';
const json = 'application/json';

describe('changing keys on the dashboard', { skip: skipWithoutBrowser }, () => {
  let cluster: TestCluster;
  let browser: Browser;
  let page: Page;
  let ui: ReturnType<typeof keyPanelOf>;
  const urlOf = (path: string) => `http://${cluster.address('replica0')}${path}`;
  before(async () => {
    [cluster, browser] = await Promise.all([TestCluster.start({ nodes: 1 }), launchBrowser()]);
    page = await browser.newPage();
    ui = keyPanelOf(page);
  });
  after(() => Promise.all([browser.close(), cluster.stop()]));
  beforeEach(async () => {
    page.on('dialog', (dialog) => dialog.accept());
    await page.goto(urlOf('/'));
    page.removeAllListeners('dialog');
  });
  afterEach(async () => {
    page.removeAllListeners('dialog');
    await page.unrouteAll();
  });

  async function put(key: string, body: string, query = '', type = text): Promise<void> {
    const init = { method: 'PUT', headers: { 'content-type': type }, body };
    assert.equal((await fetch(urlOf(`/v1/keys/${key}?${query}`), init)).status, 204);
  }

  async function stored(key: string) {
    const response = await fetch(urlOf(`/v1/keys/${key}`));
    const value = Buffer.from(await response.arrayBuffer()).toString();
    if (response.status === 404) return undefined;
    const { headers } = response;
    return { value, type: headers.get('content-type'), expiry: headers.get('quorate-expire-time') };
  }

  async function draft(key: string, value: string): Promise<void> {
    await ui.turnTo('Write');
    await ui.key.fill(key);
    await ui.editor.fill(value);
  }

  it('does not overwrite a change to a key that it created', async () => {
    await draft('created', 'mine');
    await ui.submit('Write', 'Written');
    await put('created', 'theirs', 'ttl=1h');
    const theirs = await stored('created');
    await ui.editor.fill('mine again');
    await ui.submit('Write', changed);
    await ui.shown('theirs');
    assert.deepEqual(await stored('created'), theirs);
  });

  for (const [kind, type, value] of [
    ['text', text, 'mine'],
    ['json', json, '[9007199254740993]'],
  ] as const) {
    it(`replaces an unread value with ${kind} only after a read, and keeps its expiry`, async () => {
      const key = `unread-${kind}`;
      await put(key, '[1.10,9007199254740995]', 'ttl=1h', json);
      const theirs = await stored(key);
      await draft(key, value);
      await ui.kind.selectOption(kind);
      for (const _ of ['once', 'twice']) await ui.submit('Write', unread);
      await ui.shown('[1.10,9007199254740995]');
      assert.deepEqual(await stored(key), theirs);
      await ui.press('Read it');
      await ui.shown(/^Written/);
      assert.equal(await page.locator('textarea:focus').inputValue(), value);
      await ui.submit('Write', 'Written');
      assert.deepEqual(await stored(key), { ...theirs, value, type });
    });
  }

  for (const [verb, method] of [
    ['Write', 'Put'],
    ['Delete', 'Delete'],
  ] as const) {
    it(`lets a write that overtakes its ${method} win`, async () => {
      await put('raced', 'first');
      await ui.read('raced', 'first');
      await page.route(`**/*KeyValueService/${method}`, async (route) => {
        await put('raced', 'theirs');
        await route.fallback();
      });
      await ui.turnTo(verb);
      await ui.submit(verb, changed);
      await ui.shown('theirs');
      assert.equal((await stored('raced'))?.value, 'theirs');
    });

    it(`refuses ${verb} at a level without compare-and-set`, async () => {
      await put('weak', 'first');
      await ui.read('weak', 'first');
      await ui.turnTo(verb);
      if (verb === 'Write') await ui.editor.fill('second');
      await ui.level.selectOption('ONE');
      await ui.submit(verb, verb === 'Write' ? 'Not written' : 'Not deleted');
      await ui.shown('needs QUORUM or ALL');
      assert.equal((await stored('weak'))?.value, 'first');
    });
  }

  it('names the key that it shows, and deletes no other', async () => {
    for (const key of ['a', 'b']) await put(key, `value of ${key}`);
    await ui.read('a', 'value of a');
    await ui.key.fill('b');
    await ui.shown(/^Key a/);
    await ui.turnTo('Delete');
    for (const _ of ['once', 'twice']) await ui.submit('Delete', unread);
    await ui.shown('value of b');
    assert.equal((await stored('b'))?.value, 'value of b');
    await ui.press('Read it');
    await ui.shown(/^Written/);
    assert.equal(await page.locator('.answer:focus').count(), 1);
    await ui.submit('Delete', 'Deleted');
    assert.deepEqual([(await stored('a'))?.value, await stored('b')], ['value of a', undefined]);
  });

  it('does not delete a value that changed after it was read', async () => {
    await put('seat', 'free');
    await ui.read('seat', 'free');
    await put('seat', 'taken');
    await ui.shown('taken');
    await ui.turnTo('Delete');
    await ui.submit('Delete', changed);
    assert.equal((await stored('seat'))?.value, 'taken');
  });

  it('says that an absent key or a prefix is no key to delete', async () => {
    await put('user:1', 'Ada');
    await ui.read('nobody', 'Never written');
    await ui.turnTo('Delete');
    await ui.submit('Delete', 'No such key');
    await ui.key.fill('user:');
    await ui.submit('Delete', 'No such key');
    assert.equal((await stored('user:1'))?.value, 'Ada');
  });

  it('reopens the JSON that it wrote as JSON, with the same expiry', async () => {
    await draft('cart', '{"total":1}');
    await ui.kind.selectOption('json');
    await ui.ttl.selectOption('3600s');
    await ui.submit('Write', 'Written');
    const first = await stored('cart');
    assert.ok(Math.abs(Date.parse(first?.expiry ?? '') - Date.now() - 3_600_000) < 60_000);
    for (const verb of ['Read', 'Write']) await ui.turnTo(verb);
    assert.equal(await ui.editor.inputValue(), '{\n  "total": 1\n}');
    await ui.editor.fill('{\n  "total": 9007199254740993\n}');
    await ui.submit('Write', 'Written');
    const value = '{"total":9007199254740993}';
    assert.deepEqual(await stored('cart'), { value, type: json, expiry: first?.expiry });
    await ui.ttl.selectOption('');
    await ui.submit('Write', 'Written');
    assert.deepEqual(await stored('cart'), { value, type: json, expiry: null });
  });

  it('fills an editor that was opened during a slow read', async () => {
    await put('slow', '[1]', '', json);
    const held = new Promise<Route>((resolve) => void page.route('**/*Service/Get', resolve));
    await ui.key.fill('slow');
    await ui.press('Read');
    await ui.turnTo('Write');
    await (await held).fallback();
    await ui.shown('Written');
    assert.equal(await ui.editor.inputValue(), '[\n  1\n]');
    assert.equal(await ui.kind.inputValue(), 'json');
  });

  for (const [type, value] of [
    [json, '{"id":9007199254740993,"rate":0.1234567890123456789,"price":1.10,"zero":-0}'],
    [json, '{ "b": "\\u00e9",\r\n  "2": 1e3, "1": 100000000000000000000 }\r\n'],
    [json, 'null'],
    [text, '\ufeff\n{"id": 9007199254740993} <b>\0\u00a0\t\n'],
    [text, '[mail]\r\nport=25\r\n'],
    [text, 'one\rtwo'],
  ] as const) {
    it(`shows and saves ${JSON.stringify(value)} exactly`, async () => {
      await put('exact', value, 'ttl=1h', type);
      const before = await stored('exact');
      await ui.read('exact', 'Written');
      assert.equal(await page.locator('.said pre').textContent(), value);
      await ui.turnTo('Write');
      await ui.editor.press('Control+End');
      await page.keyboard.type('x');
      await page.keyboard.press('Backspace');
      await ui.submit('Write', 'Written');
      assert.deepEqual(await stored('exact'), before);
    });
  }

  for (const [type, problem] of [
    [text, 'has mixed line endings'],
    ['application/octet-stream', 'is bytes'],
  ] as const) {
    it(`refuses to edit a value that ${problem}`, async () => {
      await put('file', 'one\r\ntwo\n', '', type);
      await ui.read('file', 'Written');
      await ui.turnTo('Write');
      await page.getByRole('alert').getByText(problem).waitFor();
      assert.equal(await ui.editor.isEditable(), false);
      await ui.submit('Write', 'Not written');
      assert.deepEqual(await stored('file'), { value: 'one\r\ntwo\n', type, expiry: null });
    });
  }

  const lineEndings = () => page.getByLabel('Line endings');

  /** Pastes at the cursor through the browser's clipboard. */
  async function paste(pasted: string): Promise<void> {
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await ui.editor.focus();
    await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(pasted)})`);
    await page.keyboard.press('ControlOrMeta+V');
  }

  it('shows and keeps the line endings of a draft that is saved under a new name', async () => {
    await put('windows', 'one\r\ntwo');
    await ui.read('windows', 'Written');
    await draft('windows', 'three\nfour');
    await ui.key.fill('copy');
    assert.equal(await lineEndings().locator(':checked').textContent(), 'lines end in CRLF');
    await ui.submit('Write', 'Written');
    assert.equal((await stored('copy'))?.value, 'three\r\nfour');
  });

  it('keeps the line endings of pasted text, and asks for one if they are mixed', async () => {
    await draft('pasted', '');
    await paste('one\r\ntwo\r\n');
    await ui.submit('Write', 'Written');
    assert.equal((await stored('pasted'))?.value, 'one\r\ntwo\r\n');
    await paste('three\n');
    await ui.submit('Write', 'Not written');
    await lineEndings().selectOption({ label: 'lines end in LF' });
    await ui.submit('Write', 'Written');
    assert.equal((await stored('pasted'))?.value, 'one\ntwo\nthree\n');
  });

  it("keeps a draft's version when its key is read again or typed again", async () => {
    await put('reread', 'first');
    await ui.read('reread', 'first');
    await draft('reread', 'mine');
    await put('reread', 'theirs');
    await ui.read('reread', 'theirs');
    await draft('reread2', 'mine again');
    await ui.key.fill('reread');
    await ui.submit('Write', changed);
    assert.equal((await stored('reread'))?.value, 'theirs');
  });

  it('does not accept a change when the arrow keys pass over Write', async () => {
    await put('passed', 'first');
    await ui.read('passed', 'first');
    await put('passed', 'theirs');
    await ui.shown('theirs');
    await page.getByRole('radio', { name: 'Read' }).press('ArrowRight');
    await ui.shown('newer than what you read');
    await page.keyboard.press('ArrowRight');
    await ui.submit('Delete', changed);
    assert.equal((await stored('passed'))?.value, 'theirs');
  });

  it('shows all of the other change in a conflict, and reloads it after Discard', async () => {
    await put('long', 'first');
    await ui.read('long', 'first');
    await draft('long', 'mine');
    await put('long', 'second');
    await ui.submit('Write', changed);
    const theirs = `${'x'.repeat(6_000)} the end`;
    await put('long', theirs);
    await ui.press('Show all');
    await ui.shown(/Your draft is kept.*the end/);
    await ui.press('Discard');
    await ui.shown(/^Written/);
    assert.equal(await ui.editor.inputValue(), theirs);
  });

  it('still says "Deleted" after a second click, and tells a delete by another client apart', async () => {
    for (const key of ['twice', 'gone']) await put(key, `value of ${key}`);
    await ui.read('twice', 'value of twice');
    await ui.turnTo('Delete');
    for (const _ of ['once', 'twice']) await ui.submit('Delete', 'Deleted');
    await ui.read('gone', 'value of gone');
    await fetch(urlOf('/v1/keys/gone'), { method: 'DELETE' });
    await ui.turnTo('Delete');
    await ui.submit('Delete', 'The key is already gone');
  });

  it('shows the progress of a first write, and later changes of the written key', async () => {
    const held = new Promise<Route>((resolve) => void page.route('**/*Service/Put', resolve));
    await draft('fresh', 'mine');
    await ui.press('Write');
    await page.getByText('Waiting for the node').waitFor();
    await (await held).fallback();
    await ui.shown('mine');
    await put('fresh', 'theirs', 'ttl=1s');
    await ui.shown(/^Expired/);
  });

  it('repeats a failed update of a written key, a read and a conflict', async () => {
    const changeAndFailOnce = async (value: string) => {
      await page.route('**/Get', (route) => route.abort(), { times: 1 });
      await put('retried', value);
      await ui.shown(value);
    };
    await draft('retried', 'mine');
    await ui.submit('Write', 'Written');
    await changeAndFailOnce('second');
    await changeAndFailOnce('third');
    await ui.editor.fill('mine again');
    await ui.submit('Write', changed);
    await changeAndFailOnce('fourth');
  });

  it('does not restore an old value when only the expiry was edited', async () => {
    await put('renewed', 'first');
    await ui.read('renewed', 'first');
    await ui.turnTo('Write');
    await ui.ttl.selectOption('3600s');
    await put('renewed', '[2]', '', json);
    await ui.submit('Write', changed);
    await ui.press('Read it');
    await ui.shown(/^Written/);
    await ui.submit('Write', 'Written');
    const { value, type, expiry } = (await stored('renewed')) ?? {};
    assert.deepEqual([value, type, typeof expiry], ['[2]', json, 'string']);
  });

  it('asks for an expiry if the value expires during the edit', async () => {
    await put('session', 'open', 'ttl=1h');
    await ui.read('session', 'open');
    await draft('session', 'edited');
    await put('session', 'open', 'ttl=1ms');
    await until('the value expires', async () => (await stored('session')) === undefined);
    await ui.submit('Write', changed);
    await ui.press('Read it');
    await ui.shown(/^Expired/);
    await ui.submit('Write', 'Not written');
    assert.equal(await stored('session'), undefined);
    await ui.ttl.selectOption('60s');
    await ui.submit('Write', 'Written');
    assert.ok((await stored('session'))?.expiry);
  });

  it('keeps a draft until the user agrees to discard it', async () => {
    for (const key of ['note', 'note2']) await put(key, `value of ${key}`);
    await ui.read('note', 'value of note');
    await draft('note', 'unsaved');
    const dialogs: string[] = [];
    page.on('dialog', async (dialog) => {
      dialogs.push(dialog.type());
      await (dialogs.length < 3 ? dialog.dismiss() : dialog.accept());
    });
    for (const verb of ['Read', 'Delete', 'Write']) await ui.turnTo(verb);
    await ui.press('note2');
    await page.evaluate('location.reload()');
    await until('the browser asks', () => dialogs.length === 2);
    assert.deepEqual(
      [await ui.key.inputValue(), await ui.editor.inputValue()],
      ['note', 'unsaved'],
    );
    await ui.press('note2');
    await ui.shown('value of note2');
    assert.deepEqual(dialogs, ['confirm', 'beforeunload', 'confirm']);
    await ui.turnTo('Write');
    await ui.editor.fill('unsaved');
    await ui.press('Discard');
    assert.equal(await ui.editor.inputValue(), 'value of note2');
  });
});
