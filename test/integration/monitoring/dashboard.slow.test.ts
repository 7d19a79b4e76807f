/** The dashboard in a real browser, with synthetic states and with a real cluster. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Browser, Page, Route } from 'playwright-core';
import { faultsOf, launchBrowser, skipWithoutBrowser } from '../../support/dashboard/browser.ts';
import { invent, situations } from '../../support/dashboard/dashboard-states.ts';
import { HttpTestServer } from '../../support/network/http-test-server.ts';
import {
  CliProcess,
  freePorts,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';

describe('the dashboard', { skip: skipWithoutBrowser }, () => {
  let browser: Browser;
  before(async () => {
    browser = await launchBrowser();
  });
  after(() => browser.close());

  describe('with synthetic states', () => {
    const server = new HttpTestServer();
    before(() => server.start());
    after(() => server.stop());

    it('is not blank while its script or first response is pending', async () => {
      const page = await browser.newPage();
      const hold = (url: string) => new Promise<Route>((resolve) => void page.route(url, resolve));
      const [script, response] = [hold('**/page-*.js'), hold('**/dashboard/state?*')];
      await page.addInitScript('AbortSignal.timeout = () => undefined');
      await page.goto(server.address, { waitUntil: 'commit' });
      await page.getByText('Loading').waitFor();
      await (await script).continue();
      await page.getByRole('heading', { name: 'Connecting' }).waitFor();
      assert.equal(await page.getByText('Loading').count(), 0);
      await (await response).abort();
      await page.getByRole('heading', { name: 'The node is not responding' }).waitFor();
      await page.close();
    });

    it('draws long axis labels in full, and keeps past failures in the legend', async () => {
      const page = await browser.newPage();
      const state = invent({}, Date.now());
      const activity = state.activity.map((point, index) =>
        index < 60 ? { ...point, reads: 250_000, failed: 9_000, writeMsP99: 700 } : point,
      );
      await page.route('**/dashboard/state?*', (route) =>
        route.fulfill({ json: { ...state, activity } }),
      );
      await page.addInitScript(`
        window.leftEdges = {};
        CanvasRenderingContext2D.prototype.fillText = function (text, x) {
          leftEdges[text] = x - this.measureText(text).actualBoundingBoxLeft;
        };`);
      await page.goto(server.address);
      await until('both axes are drawn', () =>
        page.evaluate<boolean>(`'500 ms' in leftEdges && '200,000' in leftEdges`),
      );
      const clipped = await page.evaluate('Object.entries(leftEdges).filter(([, x]) => x < 0)');
      assert.deepEqual(clipped, []);
      assert.deepEqual(await page.locator('.chart .failed > *').allTextContents(), [
        'failed',
        '0/s',
      ]);
      await page.close();
    });

    it('labels each owner with its token range, which may wrap around', async () => {
      const page = await browser.newPage();
      let state = invent({}, Date.now());
      await page.route('**/dashboard/state?*', (route) => route.fulfill({ json: state }));
      await page.goto(server.address);
      const labels = page.locator('.ring .tokens');
      await labels.first().waitFor();
      assert.deepEqual(await labels.allTextContents(), ['0–63', '64–127', '128–191', '192–255']);
      const preferenceList = state.tokenRanges[0]?.preferenceList ?? [];
      const tokenRanges = state.tokenRanges.map((range) =>
        range.last === 255 ? { ...range, preferenceList } : range,
      );
      state = { ...state, tokenRanges };
      await page.getByText('192–63').waitFor();
      assert.deepEqual(await labels.allTextContents(), ['192–63', '64–127', '128–191']);
      await page.close();
    });

    it('shows the repair mode and the state of ZooKeeper', async () => {
      const page = await browser.newPage();
      let state = invent({}, Date.now());
      await page.route('**/dashboard/state?*', (route) => route.fulfill({ json: state }));
      await page.goto(server.address);
      await page.getByText('repair mode BOTH').waitFor();
      await page.getByText('ZooKeeper not used').waitFor();
      assert.equal(await page.getByText('not tracked').count(), 0);
      state = { ...state, mode: 'READ-REPAIR', membership: 'zookeeper', membershipState: 'lost' };
      await page.getByText('repair mode READ-REPAIR').waitFor();
      assert.equal(await page.locator('header .warning').textContent(), 'ZooKeeper lost');
      assert.equal(await page.getByText('not tracked').count(), 4);
      await page.close();
    });

    for (const [name, situation] of Object.entries(situations)) {
      it(`${name}: leads with the health summary and fits on a phone`, async () => {
        const page = await browser.newPage({ viewport: { width: 360, height: 740 } });
        const faults = faultsOf(page);
        const state = invent(situation, Date.now());
        await page.route('**/dashboard/state?*', (route) => route.fulfill({ json: state }));
        await page.goto(server.address);
        const { state: what, effect } = state.headline;
        await page.getByRole('heading', { name: `${what} · ${effect}` }).waitFor();
        const tooWide = await page.evaluate('document.documentElement.scrollWidth - innerWidth');
        assert.equal(tooWide, 0, 'it scrolls sideways');
        const hollow = await page.locator('.ring .hollow').count();
        const down = state.nodes.filter(({ liveness }) => liveness !== 'up');
        const copies = state.tokenRanges.flatMap(({ preferenceList }) =>
          preferenceList.filter((holder) => down.some((node) => node.name === holder)),
        );
        assert.equal(hollow, copies.length, 'every copy on a node that is down is hollow');
        const joint = state.tokenRanges.filter(({ next }) => next.length > 0).length;
        const arrivals = await page.locator('.ring .arrival').count();
        assert.equal(arrivals, joint, 'what changes hands is shown');
        const names = await page
          .locator('.ring text')
          .evaluateAll((labels) => labels.map((label) => label.firstChild?.textContent));
        assert.equal(new Set(names).size, names.length, 'no node is named twice');
        const owners = new Set(state.tokenRanges.map(({ preferenceList }) => preferenceList[0]));
        const ranges = await page.locator('.ring .tokens', { hasText: '–' }).count();
        assert.equal(ranges, owners.size, 'every owner shows its tokens');
        for (const width of [360, 800]) {
          await page.setViewportSize({ width, height: 740 });
          const cut = await page.evaluate(`
            [...document.querySelectorAll('tbody th, .address, .problem')]
              .filter((cell) => cell.scrollWidth > cell.clientWidth).length`);
          assert.equal(cut, 0, 'who a node is and what is wrong with it can be read');
        }
        assert.deepEqual(faults, []);
        await page.close();
      });
    }
  });

  it('polls once a second, except while the page is hidden', async () => {
    const server = new HttpTestServer();
    await server.start();
    const page = await browser.newPage();
    await page.clock.install();
    const asked: number[] = [];
    await page.route('**/dashboard/state?*', async (route) => {
      asked.push(Number(new URL(route.request().url()).searchParams.get('after')));
      const state = invent({ seconds: 3 }, asked.length * 1_000_000);
      await route.fulfill({ json: state });
    });
    const show = (isHidden: boolean) =>
      page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true });
        document.dispatchEvent(new Event('visibilitychange'))`);
    await page.goto(server.address);
    await until('the page has asked three times', async () => {
      await page.clock.runFor(250);
      return asked.length === 3;
    });
    assert.deepEqual(asked, [0, 999_000, 1_999_000]);
    await show(true);
    await page.clock.runFor(60_000);
    assert.ok(asked.length <= 4, `${asked.length} requests, most of them while it was hidden`);
    const before = asked.length;
    await show(false);
    await until('the page asks at once when it is seen', () => asked.length > before);
    await page.close();
    await server.stop();
  });

  it('does not show a failed listing as empty', async () => {
    const server = new HttpTestServer();
    await server.start();
    const page = await browser.newPage();
    await page.route('**/dashboard/state?*', (route) =>
      route.fulfill({ json: invent({ seconds: 3 }, Date.now()) }),
    );
    const message = 'Not enough replicas are reachable';
    const json = {
      message: `${message} (required=2, alive=1, replicas=replica0=up replica1=down)`,
    };
    await page.route('**/v1/keys?*', (route) => route.fulfill({ status: 503, json }));
    await page.route('**/*KeyValueService/List', (route) => route.fulfill({ status: 503, json }));
    await page.goto(server.address);
    const list = page.locator('.keys .list');
    await until('something is said', async () => (await list.textContent()) !== '');
    assert.equal(await list.textContent(), `The keys cannot be listed: ${message}`);
    await page.getByText(`The locks cannot be listed: ${message}`).waitFor();
    await page.close();
    await server.stop();
  });

  it('reloads when its node restarts with a different dashboard build', async () => {
    const server = new HttpTestServer();
    await server.start();
    const page = await browser.newPage();
    let asked = 0;
    await page.route('**/dashboard/state?*', async (route) => {
      // The second answer is missing.
      if (++asked === 2) await route.abort();
      else await route.fulfill({ json: invent({ seconds: 3 }, Date.now()) });
    });
    await page.goto(server.address);
    await page.getByRole('heading', { name: 'replica0 is not responding' }).waitFor();
    const loaded = page.waitForEvent('load');
    await page.route(`${server.address}/`, async (route) => {
      const isPage = route.request().isNavigationRequest();
      if (isPage) await route.fallback();
      else await route.fulfill({ body: '<script src="/dashboard/page-OTHER123.js">' });
    });
    await loaded;
    await page.getByRole('heading', { name: 'All is well' }).waitFor();
    await page.close();
    await server.stop();
  });

  describe('of a cluster started from the CLI', () => {
    const folder = temporaryFolder();
    let launcher: CliProcess;
    let page: Page;
    let faults: readonly string[];
    let address = '';
    before(async () => {
      const replicas = writeReplicas(folder.path, await freePorts(4));
      launcher = new CliProcess(['cluster', '--replicas', replicas, '--no-zookeeper']);
      const found = () => /^Watch the cluster: (http\S+)$/m.exec(launcher.stdout)?.[1];
      await launcher.until('the address', () => found() !== undefined, 60_000);
      address = found() ?? '';
      page = await browser.newPage();
      faults = faultsOf(page);
      await page.goto(address);
    });
    after(async () => {
      await page.close();
      await launcher.kill();
      folder.remove();
    });

    const says = (sentence: string, timeout = 30_000) =>
      page.getByRole('heading', { name: sentence }).waitFor({ timeout });
    const hollow = () => page.locator('.ring .hollow').count();
    const missedBy = (node: string) =>
      page.getByRole('row', { name: node }).locator('td').last().textContent();

    it('writes a key, reads it, and shows the response of each replica', async () => {
      await says('All is well · any one node may fail');
      assert.equal(await hollow(), 0);
      await page.getByText('Write', { exact: true }).first().click();
      await page.getByLabel('Key', { exact: true }).fill('greeting');
      await page.getByLabel('Value').fill('hello from the page');
      await page.getByRole('button', { name: 'Write' }).click();
      await page.locator('.sentence', { hasText: 'Written' }).waitFor();
      assert.equal(
        await (await fetch(`${address}/v1/keys/greeting`)).text(),
        'hello from the page',
      );
      await page.getByText('Read', { exact: true }).first().click();
      await page.keyboard.press('/');
      await page.keyboard.press('Enter');
      await page.locator('pre', { hasText: 'hello from the page' }).waitFor();
      assert.equal(await page.locator('.replicas li').count(), 3);
      assert.equal(await page.locator('.ring .mark').count(), 1);
    });

    it('lists keys by prefix and shows live value changes', async () => {
      const put = (key: string, body: string) =>
        fetch(`${address}/v1/keys/${key}`, { method: 'PUT', body });
      for (let index = 0; index < 60; index++) await put(`seat:${100 + index}`, 'free');
      await page.getByLabel('Key', { exact: true }).fill('seat:');
      const listed = page.getByRole('list', { name: 'Keys' }).getByRole('button');
      await until('a page of them', async () => (await listed.count()) === 51);
      await page.getByRole('button', { name: 'More…' }).click();
      await until('all of them', async () => (await listed.count()) === 60);
      await page.getByRole('button', { name: 'seat:107' }).click();
      await page.locator('pre', { hasText: 'free' }).waitFor();
      await put('seat:107', 'taken by Ada');
      await page.locator('pre', { hasText: 'taken by Ada' }).waitFor();
      await fetch(`${address}/v1/keys/seat:107`, { method: 'DELETE' });
      await page.locator('.sentence', { hasText: 'Deleted' }).waitFor();
    });

    it('shows remaining availability and pending hints within 3 s of a node failure', async () => {
      launcher.type('kill replica2');
      await launcher.until('the death', () => launcher.stderr.includes('replica2 has exited'));
      await says('replica2 is down · QUORUM reads and writes are still available', 3_000);
      assert.equal(await hollow(), 3);
      for (let key = 0; key < 300; key++) {
        const put = await fetch(`${address}/v1/keys/k${key}`, { method: 'PUT', body: 'x' });
        assert.ok(put.ok, await put.text());
      }
      const isCounted = async () => Number(await missedBy('replica2')) > 100;
      await until('the missed writes are there', isCounted);
    });

    it('shows the hints draining to zero after the node returns', async () => {
      launcher.type('restart replica2');
      await says('All is well · any one node may fail', 60_000);
      assert.equal(await missedBy('replica2'), '–');
      assert.equal(await hollow(), 0);
      assert.deepEqual(faults, []);
    });

    it('reports the loss of its own node, keeps the last state and reconnects', async () => {
      launcher.type('kill replica0');
      await page.getByRole('heading', { name: 'replica0 is not responding' }).waitFor();
      assert.equal(await page.getByRole('row').count(), 5);
      const other = await page.getByRole('link', { name: 'replica1' }).first().getAttribute('href');
      assert.match(other ?? '', /^\/\/127\.0\.0\.1:\d+\/$/);
      launcher.type('restart replica0');
      await says('All is well · any one node may fail', 60_000);
    });
  });
});
