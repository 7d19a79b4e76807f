/** What the dashboard's panels claim, and where they leave the focus, in a real browser. */
import assert from 'node:assert/strict';
import { after, afterEach, before, beforeEach, describe, it } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import type { QuorateClient } from '../../../src/client/index.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { launchBrowser, skipWithoutBrowser } from '../../support/dashboard/browser.ts';
import { invent } from '../../support/dashboard/dashboard-states.ts';
import { keyPanelOf } from '../../support/dashboard/key-panel.ts';
import { until } from '../../support/processes.ts';

describe("the dashboard's panels", { skip: skipWithoutBrowser }, () => {
  let cluster: TestCluster;
  let client: QuorateClient;
  let browser: Browser;
  let page: Page;
  let ui: ReturnType<typeof keyPanelOf>;
  before(async () => {
    [cluster, browser] = await Promise.all([TestCluster.start({ nodes: 1 }), launchBrowser()]);
    client = await cluster.connect();
    await client.put('seat', 'free');
  });
  after(() => Promise.all([browser.close(), cluster.stop()]));
  beforeEach(async () => {
    page = await browser.newPage();
    ui = keyPanelOf(page);
  });
  afterEach(() => page.close());

  const open = () => page.goto(`http://${cluster.address('replica0')}`);

  it('does not call tombstones keys', async () => {
    await open();
    await page.getByText('Entries include deleted and expired keys').waitFor();
    assert.equal(await page.locator('.nodes thead th').nth(3).textContent(), 'Entries');
  });

  it('keeps the count of missed writes as a lower bound when a node with hints fails', async () => {
    const down = { liveness: 'down', downForMs: 9_000 } as const;
    let state = invent({ nodes: { replica2: { ...down, missedWrites: 300 } } }, Date.now());
    await page.route('**/dashboard/state?*', (route) => route.fulfill({ json: state }));
    await open();
    const missed = (text: string) =>
      page.getByRole('row', { name: 'replica2' }).getByText(text, { exact: true }).waitFor();
    await missed('300');
    const showWith = (replica2: object) => {
      state = invent({ nodes: { replica1: down, replica2 } }, Date.now());
    };
    showWith({ ...down, missedWrites: 200 });
    await missed('at least 300');
    showWith({ missedWrites: 50 });
    await missed('at least 50');
  });

  it('counts only lists and watches under a prefix, and says so', async () => {
    await open();
    await page.getByRole('button', { name: 'Sample' }).click();
    await page.getByText(/reads? and 0 writes/).waitFor();
    for (let index = 0; index < 5; index++) await client.put('cart:1', index);
    for (const _ of ['once', 'twice'])
      await (await fetch(`http://${cluster.address('replica0')}/v1/keys?prefix=cart:`)).text();
    await page.getByRole('row', { name: /^cart:1 0 5 / }).waitFor();
    const prefixes = page.getByRole('table', { name: 'prefixes' });
    await prefixes.getByRole('row', { name: /^cart: 2 0 / }).waitFor();
    await prefixes.getByText('Listed or watched prefix').waitFor();
    await prefixes.getByText('not requests for single keys').waitFor();
  });

  it('repeats a read or list that fails while the clock of a new node settles', async () => {
    const json = { code: 'failed_precondition', reason: 'CLOCK_SKEW', message: 'skewed' };
    for (const url of ['**/*Service/Get', '**/*Service/List', '**/v1/keys?*'])
      await page.route(url, (route) => route.fulfill({ status: 400, json }), { times: 2 });
    await page.route('**/v1/watch?*', () => undefined);
    await page.addInitScript(`new MutationObserver(() => {
      globalThis.sawError ||= document.body?.textContent.includes('skewed');
    }).observe(document, { childList: true, characterData: true, subtree: true })`);
    await open();
    await ui.press('seat');
    await ui.shown('free');
    await page.getByText('No locks.').waitFor();
    assert.equal(await page.evaluate('sawError'), false);
  });

  it('keeps the focus in the key list after "More…"', async () => {
    await Promise.all(Array.from({ length: 51 }, (_, at) => client.put(`row:${100 + at}`, at)));
    await open();
    await ui.key.fill('row:');
    await page.getByRole('button', { name: 'row:149' }).waitFor();
    await page.getByRole('button', { name: 'More…' }).press('Enter');
    await page.getByRole('button', { name: 'row:150' }).waitFor();
    await page.keyboard.press('ArrowDown');
    assert.equal(await page.locator(':focus').textContent(), 'row:150');
  });

  it('lists more than 1,000 keys', async () => {
    const keys = Array.from({ length: 1_010 }, (_, at) => `many:${10_000 + at}`);
    await client.putMany(keys.map((key) => [key, 1] as const));
    await open();
    await ui.key.fill('many:');
    await page.getByText('many:10049').waitFor();
    for (let click = 0; click < 20; click++) await page.getByText('More…').dispatchEvent('click');
    await page.getByText('many:11009').waitFor();
    assert.deepEqual(await page.locator('.list button').allTextContents(), keys);
  });

  it('finds a lock by its key', async () => {
    await client.put('lock:deploy', { holder: 'ci:1' });
    await open();
    await page.getByLabel('Name prefix').fill('lock:deploy');
    await page.getByText('No elections with this prefix').waitFor();
    await page.locator('.locks').getByRole('row', { name: 'deploy ci' }).waitFor();
  });

  it('shows all of a long key, and each outcome, in a small window', async () => {
    const key = `${'tenant/0123456789/'.repeat(4)}end`;
    await page.setViewportSize({ width: 360, height: 640 });
    await open();
    await page.getByRole('button', { name: 'Sample' }).click();
    await page.getByText(/reads? and 0 writes/).waitFor();
    await client.put(key, 'taken');
    await page.locator('.traffic').getByText(key).first().waitFor();
    const isInView = (selector: string) =>
      page.evaluate<boolean>(`{
        const { top, bottom } = document.querySelector('${selector}').getBoundingClientRect();
        top >= 0 && bottom <= innerHeight }`);
    await page.keyboard.press('/');
    assert.ok(await isInView('[name=key]'));
    await ui.key.fill(key);
    await page.locator('.list').getByText(key).waitFor();
    await page.locator('.whole-key').getByText(key).waitFor();
    const cut = `[...document.querySelectorAll('html, .list button, .whole-key, .traffic th')]
      .filter((each) => each.scrollWidth > each.clientWidth).length`;
    assert.equal(await page.evaluate(cut), 0);
    await ui.turnTo('Write');
    await page.evaluate(`document.querySelector('[type=submit]').scrollIntoView(false)`);
    await ui.submit('Write', 'The key has a value that you have not read');
    assert.ok(await isInView('.said .sentence'));
  });

  it('does not call a node down after it has recovered', async (context) => {
    const three = await TestCluster.start({ nodes: 3 });
    context.after(() => three.stop());
    await three.kill('replica2');
    await page.goto(`http://${three.address('replica0')}`);
    await ui.read('seat', 'Never written');
    await page.locator('.replicas .down').waitFor();
    await page.getByRole('button', { name: 'Sample' }).click();
    await page.getByText('replica2 is down or not responding').waitFor();
    await page.getByRole('button', { name: 'Stop' }).click();
    await page.getByText('replica2 was not responding during the sample').waitFor();
    await page
      .locator('.traffic')
      .getByText(/writes in .*, \d+ s ago/)
      .waitFor();
    await three.restart('replica2');
    await page.locator('.replicas .down').waitFor({ state: 'detached' });
    await page
      .locator('.replicas')
      .getByText(/as of \d+ s ago/)
      .waitFor();
  });

  it('draws no line through an outage of its node or an idle period', async () => {
    const state = invent({ seconds: 120 }, Date.now());
    // Both periods last from the 40th to the 80th second.
    const isInside = (index: number) => index >= 40 && index < 80;
    const outage = state.activity.filter((_, index) => !isInside(index));
    const idle = state.activity.map((point, index) =>
      isInside(index) ? { ...point, readMsP99: undefined, writeMsP99: undefined } : point,
    );
    for (const [chart, activity] of [outage, idle].entries()) {
      await page.route('**/dashboard/state?*', (route) =>
        route.fulfill({ json: { ...state, activity } }),
      );
      await open();
      // Counts the pixels of the purple line of writes in one column of the canvas.
      const drawnAt = (fraction: number) =>
        page.evaluate<number>(`{
          const canvas = document.querySelectorAll('canvas')[${chart}];
          const { data = [] } = canvas?.getContext('2d').getImageData(canvas.width * ${fraction}, 0, 1, 120) ?? {};
          data.filter((red, at) => at % 4 === 0 && data[at + 2] - red > 60).length }`);
      await until('the line is drawn', async () => (await drawnAt(0.85)) > 0);
      assert.equal(await drawnAt(0.55), 0);
    }
  });

  for (const width of [1_280, 360]) {
    it(`tabs through the editor in the order of its layout at ${width} px`, async () => {
      await page.setViewportSize({ width, height: 1_600 });
      await open();
      await ui.turnTo('Write');
      await ui.key.focus();
      let last = await ui.key.boundingBox();
      for (const next of [ui.level, ui.editor, ui.kind, ui.ttl, page.locator('[type=submit]')]) {
        await page.keyboard.press('Tab');
        const box = await next.and(page.locator(':focus')).boundingBox();
        assert.ok(box && last && (box.y > last.y || (box.y === last.y && box.x > last.x)));
        last = box;
      }
    });
  }

  it('does not present keys, locks or a value as current while its node is down', async () => {
    await open();
    await ui.read('seat', 'free');
    await page.getByRole('button', { name: 'seat' }).waitFor();
    await page.route('**', (route) => route.abort());
    for (const list of ['keys', 'locks'])
      await page.getByText(`The ${list} cannot be listed: the node is not responding`).waitFor();
    await page.getByText('This may be out of date').waitFor();
    await page.unrouteAll();
    await page.getByRole('button', { name: 'seat' }).waitFor();
    await page.getByText('This may be out of date').waitFor({ state: 'detached' });
  });
});
