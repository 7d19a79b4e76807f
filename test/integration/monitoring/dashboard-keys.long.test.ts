/** The part of the dashboard that shows keys and locks, in a real browser over an engine in memory. */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, beforeEach, describe, it } from 'node:test';
import type { Browser, Page, Route } from 'playwright-core';
import { TrafficSampler } from '../../../src/server/traffic/traffic-sampler.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { hashOf } from '../../../src/tls/secret.ts';
import { launchBrowser, skipWithoutBrowser } from '../../support/dashboard/browser.ts';
import { invent } from '../../support/dashboard/dashboard-states.ts';
import { HttpTestServer } from '../../support/network/http-test-server.ts';
import { until } from '../../support/processes.ts';
import { SecureCluster } from '../../support/security/secure-cluster.ts';
import { putSampleLocks } from '../../support/workloads/sample-locks.ts';

describe('keys on the dashboard', { skip: skipWithoutBrowser }, () => {
  const server = new HttpTestServer();
  let browser: Browser;
  let page: Page;
  before(async () => {
    await server.start();
    browser = await launchBrowser();
  });
  after(async () => {
    await browser.close();
    await server.stop();
  });
  beforeEach(async () => {
    await page?.close();
    server.engine.records.clear();
    page = await browser.newPage();
    await page.route('**/dashboard/state?*', (route) =>
      route.fulfill({ json: invent({ seconds: 3 }, Date.now()) }),
    );
    // The test engine produces no watch events.
    await page.route('**/v1/watch?*', () => undefined);
  });

  const put = (key: string, body: string, type = 'text/plain') =>
    server.fetch(`/v1/keys/${encodeURIComponent(key)}`, {
      method: 'PUT',
      headers: { 'content-type': type },
      body,
    });
  const choose = (key: string) => page.getByRole('button', { name: key, exact: true }).click();
  const turnTo = (verb: string) => page.getByText(verb, { exact: true }).first().click();
  const shown = (text: string) => page.locator('.said', { hasText: text }).waitFor();

  it('preserves the JSON type across repeated saves', async () => {
    await put('cart', '{"total":1}', 'application/json');
    await page.goto(server.address);
    await choose('cart');
    await shown('"total": 1');
    await turnTo('Write');
    for (const total of [2, 3]) {
      await page.getByLabel('Value').fill(`{"total":${total}}`);
      await page.getByRole('button', { name: 'Write' }).click();
      const stored = async () => (await server.fetch('/v1/keys/cart')).text();
      await until(`${total} is written`, async () => (await stored()) === `{"total":${total}}`);
      const { headers } = await server.fetch('/v1/keys/cart');
      assert.equal(headers.get('content-type'), 'application/json');
    }
  });

  for (const number of [3, 12345678901234567890n]) {
    const draft = `[${number}]`;
    it(`keeps the expiry and a concurrent write when saving ${draft}`, async (context) => {
      const cluster = await TestCluster.start({ nodes: 1 });
      context.after(() => cluster.stop());
      const client = await cluster.connect();
      await client.put('session', [1], { ttlMs: 600_000 });
      await page.unroute('**/v1/watch?*');
      // The expiry must survive a wrong clock in the browser.
      await page.clock.setSystemTime(Date.now() - 3_600_000);
      await page.goto(`http://${cluster.address('replica0')}`);
      await choose('session');
      await shown('expires in 10 min');
      await turnTo('Write');
      await page.getByLabel('Value').fill(draft);
      await client.put('session', ['theirs'], { ttlMs: 600_000 });
      await shown('theirs');
      await choose('Write');
      await shown('changed after you read it');
      const theirs = await client.getEntry('session');
      assert.deepEqual(theirs.value, ['theirs']);
      await choose('Read it');
      await shown('theirs');
      await choose('Write');
      await page.getByText('Written', { exact: true }).waitFor();
      const saved = await client.getEntry('session');
      assert.deepEqual(saved.value, [number]);
      assert.equal(saved.expireTimeMs, theirs.expireTimeMs);
    });
  }

  const keyField = () => page.getByLabel('Key', { exact: true });

  for (const [verb, done] of [
    ['Write', 'Written'],
    ['Delete', 'Deleted'],
  ] as const) {
    it(`does not change the key that is looked up after ${verb}`, async () => {
      for (const key of ['first', 'second']) await put(key, `the ${key} value`);
      await page.goto(server.address);
      await choose('first');
      await shown('the first value');
      await turnTo(verb);
      await choose(verb);
      await page.getByText(done, { exact: true }).waitFor();
      await page.keyboard.press('/');
      await page.keyboard.type('second');
      const sent = page.waitForRequest(/KeyValueService\/(Get|Put|Delete)/);
      await page.keyboard.press('Enter');
      if (verb === 'Write') {
        assert.equal(await page.locator('textarea:focus').inputValue(), '');
        await choose('second');
      }
      assert.match((await sent).url(), /Get$/);
      await shown('the second value');
    });
  }

  it('shows a delete that happened while the tab was hidden', async (context) => {
    const cluster = await TestCluster.start({ nodes: 1 });
    context.after(() => cluster.stop());
    const client = await cluster.connect();
    const setHidden = (isHidden: boolean) =>
      page.evaluate(`
        Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
        document.dispatchEvent(new Event('visibilitychange'))`);
    await client.put('seat', 'free');
    await page.unroute('**/v1/watch?*');
    await page.goto(`http://${cluster.address('replica0')}`);
    await choose('seat');
    await shown('free');
    await client.put('seat', 'taken');
    await shown('taken');
    await setHidden(true);
    await client.delete('seat');
    await setHidden(false);
    await shown('Deleted');
  });

  it('hides the previous outcome while a write is pending', async () => {
    await page.goto(server.address);
    await turnTo('Write');
    await keyField().fill('seat');
    await choose('Write');
    await shown('Written');
    await page.route('**/*KeyValueService/Put', () => undefined);
    await choose('Write');
    await page.locator('.said').waitFor({ state: 'detached' });
    await choose('seat');
    assert.ok(await page.getByLabel('Value').isVisible());
  });

  it('reads at the selected level after a failed write', async () => {
    await page.route('**/*KeyValueService/Put', (route) => route.abort());
    await page.goto(server.address);
    await turnTo('Write');
    await keyField().fill('seat');
    await choose('Write');
    await page.getByLabel('Consistency').selectOption('ONE');
    const sent = page.waitForRequest('**/*KeyValueService/Get');
    await choose('Read it');
    assert.equal((await sent).postDataJSON().consistency, 'ONE');
  });

  it('asks for one whole key to delete', async () => {
    await page.goto(server.address);
    await turnTo('Delete');
    await keyField().fill('k'.repeat(1_030));
    assert.equal((await keyField().inputValue()).length, 1_030);
    assert.equal(await keyField().getAttribute('placeholder'), 'key');
    await choose('Delete');
    await shown('Not deleted');
  });

  it("does not show a proxy's error as an empty list", async () => {
    await page.route('**/v1/keys?*', (route) => route.fulfill({ status: 429, json: {} }));
    await page.goto(server.address);
    await page.getByText('HTTP status 429').waitFor();
  });

  it('shows a RIFF value as an image only if it is WebP', async () => {
    for (const form of ['WEBP', 'WAVE'])
      await put(form, `RIFF0000${form}`, 'application/octet-stream');
    await page.goto(server.address);
    await choose('WEBP');
    await page.locator('.said img').waitFor();
    await choose('WAVE');
    await shown('52 49 46 46');
  });

  it('lists a key as soon as it is written, with all its spaces', async () => {
    await page.goto(server.address);
    await page.getByText('There are no keys yet').waitFor();
    await turnTo('Write');
    await page.getByLabel('Key', { exact: true }).fill('  new  key');
    await page.getByRole('button', { name: 'Write' }).click();
    await page.getByLabel('Key', { exact: true }).fill('');
    const listed = page.getByRole('list', { name: 'Keys' }).getByRole('button');
    await listed.waitFor({ timeout: 2_000 });
    const seen = await page.evaluate(`document.querySelector('.list button').innerText`);
    assert.equal(seen, '  new  key');
  });

  it('lists and reads at the selected consistency level', async () => {
    await put('seat', 'free');
    await page.goto(server.address);
    const listed = page.waitForRequest(/\/v1\/keys\?.*consistency=ONE/);
    await page.getByLabel('Consistency').selectOption('ONE');
    await listed;
    await choose('seat');
    await shown('free');
    assert.equal(server.engine.asked.at(-1)?.level, 'ONE');
  });

  it('renders right-to-left text in the correct direction', async () => {
    await put('ברכה', 'שלום abc');
    await page.goto(server.address);
    await choose('ברכה');
    await shown('abc');
    const isReversed = await page.evaluate(`
      const leftOf = (first, end) => {
        const range = new Range();
        const text = document.querySelector('.said pre').firstChild;
        range.setStart(text, first);
        range.setEnd(text, end);
        return range.getBoundingClientRect().left;
      };
      leftOf(5, 8) < leftOf(0, 4)`);
    assert.equal(isReversed, true);
  });

  it('keeps at most one list request in flight', async () => {
    await page.clock.install();
    // A state poll that timed out on the fake clock would cancel the list and start another.
    await page.addInitScript('AbortSignal.timeout = () => undefined');
    let asked = 0;
    await page.route('**/v1/keys?*', () => {
      asked += 1;
    });
    await page.goto(server.address);
    await until('it asks', async () => {
      await page.clock.runFor(250);
      return asked > 0;
    });
    await page.clock.runFor(60_000);
    assert.equal(asked, 1);
  });

  it('shows the last selected key regardless of response order', async () => {
    await put('slow', 'the slow value');
    await put('swift', 'the swift value');
    await page.goto(server.address);
    const held: Route[] = [];
    await page.route('**/*KeyValueService/Get', async (route) => {
      if (route.request().postData()?.includes('slow')) held.push(route);
      else await route.fallback();
    });
    await choose('slow');
    await until('the first is on its way', () => held.length === 1);
    await choose('swift');
    await shown('the swift value');
    const answered = page.waitForResponse('**/*KeyValueService/Get');
    await held[0]?.fallback();
    await (await answered).finished();
    await page.evaluate('new Promise(requestAnimationFrame)');
    assert.match((await page.locator('.said').textContent()) ?? '', /the swift value/);
  });

  it('resumes live updates after a watch fails', async () => {
    await put('seat', 'free');
    let asked = 0;
    await page.route('**/v1/watch?*', async (route) => {
      if (++asked === 1) await route.fulfill({ status: 503, json: { message: 'it starts' } });
      else {
        const change = { changes: [{ textKey: 'seat', found: true, version: 'another' }] };
        const body = `data: ${JSON.stringify(change)}\n\n`;
        await route.fulfill({ contentType: 'text/event-stream', body });
      }
    });
    await page.goto(server.address);
    await choose('seat');
    await shown('free');
    await put('seat', 'taken');
    await shown('taken');
  });

  it('can be used by keyboard alone', async () => {
    for (const key of ['seat', 'table', 'window']) await put(key, key === 'seat' ? 'free' : 'laid');
    await page.goto(server.address);
    await page.getByRole('radio', { name: 'Read' }).focus();
    await page.keyboard.press('/');
    await page.keyboard.type('seat');
    for (const _ of ['the level', 'the button']) await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await shown('free');
    const focused = await page.evaluate('document.activeElement.textContent');
    assert.equal(focused, 'Read', 'the focus stays where it was');
    await page.getByLabel('Key', { exact: true }).fill('');
    await page.getByRole('button', { name: 'table' }).waitFor();
    await page.getByRole('button', { name: 'Read' }).focus();
    for (const key of ['Tab', 'ArrowDown', 'Enter']) await page.keyboard.press(key);
    await shown('laid');
    await page.keyboard.press('Tab');
    const next = await page.evaluate('document.activeElement.textContent');
    assert.equal(next, 'replica1', 'one step leads past the list');
  });

  it('does not announce the age of a value to screen readers every second', async () => {
    await put('seat', 'free');
    const writeTime = new Date().toISOString();
    await page.route('**/*KeyValueService/Get', (route) =>
      route.fulfill({ json: { found: true, value: 'free', version: '1', writeTime } }),
    );
    await page.goto(server.address);
    await choose('seat');
    await shown('free');
    const answer = page.locator('.answer');
    assert.deepEqual(
      [await answer.getAttribute('aria-live'), await answer.getAttribute('aria-relevant')],
      ['polite', 'additions'],
    );
    // The elements must be updated in place, not recreated.
    await page.evaluate(`
      globalThis.additions = 0;
      new MutationObserver((records) => { additions += records.length; })
        .observe(document.querySelector('.answer'), { childList: true, subtree: true })`);
    const before = await page.locator('.sentence').textContent();
    await until(
      'it grows older',
      async () => (await page.locator('.sentence').textContent()) !== before,
    );
    assert.equal(await page.evaluate('additions'), 0);
  });

  const lockPanel = () => page.getByRole('region', { name: 'Locks and elections' });
  const lockNote = (text: string) => lockPanel().getByText(text).waitFor();
  const lockRows = () => lockPanel().locator('tbody tr').allInnerTexts();

  it("shows locks as text, timed by the node's clock", async (context) => {
    const cluster = await TestCluster.start({ nodes: 1 });
    context.after(() => cluster.stop());
    await putSampleLocks(await cluster.connect());
    await page.clock.setSystemTime(Date.now() - 3_600_000);
    await page.goto(`http://${cluster.address('replica0')}`);
    await lockNote('db1:7');
    assert.deepEqual(await lockRows(), [
      'job-free\tfree\t–\t1',
      'job-note\tforeign value\tnever\t0',
      'job<b>\t<img src=x>\t10 min\t1',
      'hex:6a6f62ff\thex:1b5b324ac29b\t10 min\t0',
      'job election\tdb1:7\t10 min\tunknown',
    ]);
  });

  it('limits the rows and bytes of the lock list, and narrows it by prefix', async () => {
    const value = JSON.stringify({ holder: 'x'.repeat(300) });
    for (let index = 0; index < 51; index++) await put(`lock:${index}`, value, 'application/json');
    await put('lead:large', 'x'.repeat(600_000));
    await page.setViewportSize({ width: 360, height: 740 });
    await page.goto(server.address);
    await lockNote('The list of locks is truncated');
    await lockNote('The list of elections is truncated');
    assert.equal((await lockRows()).length, 51);
    assert.equal(await page.evaluate('document.documentElement.scrollWidth - innerWidth'), 0);
    await page.getByLabel('Name prefix').fill('5');
    await lockNote('No elections with this prefix.');
    assert.equal((await lockRows()).length, 2);
  });

  it('lists only readable locks, and does not repeat a denied list', async (context) => {
    const cluster = await SecureCluster.start(({ folder }) => {
      const usersFile = join(folder.path, 'users.txt');
      writeFileSync(usersFile, `role jobs read lock:job\nuser ada jobs sha256:${hashOf('token')}`);
      return { usersFile, workers: 0 };
    });
    context.after(() => cluster.stop());
    await page.close();
    const extraHTTPHeaders = { authorization: 'Bearer token' };
    page = await browser.newPage({ ignoreHTTPSErrors: true, extraHTTPHeaders });
    await page.clock.install();
    const prefixes: string[] = [];
    page.on('request', (request) => {
      const [, prefix] = /"rawPrefix":"(.*?)"/.exec(request.postData() ?? '') ?? [];
      if (prefix !== undefined) prefixes.push(atob(prefix));
    });
    await page.goto(`https://127.0.0.1:${cluster.nodes[0]?.port}`);
    await lockNote('Your roles do not allow reading elections.');
    await lockNote('No locks.');
    await page.clock.runFor(5_000);
    await until('the next poll', () => prefixes.length > 2);
    await page.getByLabel('Name prefix').fill('other');
    await lockNote('Your roles do not allow reading locks with this prefix.');
    assert.equal(prefixes.filter((prefix) => prefix === 'lead:').length, 1);
    await page.getByRole('heading', { name: 'All is well' }).waitFor();
    await page.getByRole('button', { name: 'Sample' }).click();
    await page.getByText('Sampling needs the admin role.').waitFor();
  });

  it('samples traffic on request, shows keys as text and names a missing node', async (context) => {
    const cluster = await TestCluster.start({ nodes: 3 });
    context.after(() => cluster.stop());
    await cluster.kill('replica2');
    const client = await cluster.connect();
    const { mock } = context.mock.method(TrafficSampler.prototype, 'handle');
    await page.setViewportSize({ width: 360, height: 740 });
    await page.goto(`http://${cluster.address('replica0')}`);
    await lockNote('No locks.');
    assert.equal(mock.callCount(), 0);
    await page.getByRole('button', { name: 'Sample' }).click();
    await page.getByText('replica2 is down or not responding').waitFor();
    const long = 'x'.repeat(1_024);
    for (const key of ['\u001b[2J', '<img src=x>', long, Buffer.of(0xff)]) await client.put(key, 1);
    const rows = page.getByRole('table', { name: 'keys' }).locator('tbody th');
    await rows.nth(3).waitFor();
    await page.getByRole('button', { name: 'Stop' }).click();
    const isIdle = (sampler: unknown) => !(sampler as TrafficSampler).isSampling;
    await until('no node samples', () => mock.calls.every((each) => isIdle(each.this)), 3_000);
    assert.deepEqual(await rows.allInnerTexts(), ['hex:1b5b324a', '<img src=x>', long, 'hex:ff']);
    assert.equal(await page.locator('.traffic [role=alert]').count(), 0);
    assert.equal(await page.evaluate('document.documentElement.scrollWidth - innerWidth'), 0);
  });
});
