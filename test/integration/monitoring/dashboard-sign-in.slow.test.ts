/** Signing in to `quorate cluster --secure` with a browser that trusts its authority.crt. */
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { hashOf } from '../../../src/tls/secret.ts';
import {
  launchBrowser,
  skipWithoutBrowser,
  trustAuthority,
} from '../../support/dashboard/browser.ts';
import { keyPanelOf } from '../../support/dashboard/key-panel.ts';
import {
  CliProcess,
  freePorts,
  temporaryFolder,
  until,
  writeReplicas,
} from '../../support/processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../../support/requirements.ts';

const skip = skipWithoutLinux || skipWithoutBrowser || skipWithoutTool('certutil');

describe('signing in to the dashboard', { skip }, () => {
  const folder = temporaryFolder();
  const securityFile = (name: string) => join(folder.path, 'data', 'security', name);
  let launcher: CliProcess;
  let browser: Browser;
  let port: number | undefined;
  let token = '';
  before(async () => {
    [port] = await freePorts(1);
    const replicas = writeReplicas(folder.path, [port ?? 0]);
    const flags = ['--replicas', replicas, '--data-dir', join(folder.path, 'data')];
    launcher = new CliProcess(['cluster', '--secure', '--no-zookeeper', ...flags]);
    await launcher.until('the address', () => launcher.stdout.includes('Watch the'), 60_000);
    token = readFileSync(securityFile('admin-secret.txt'), 'utf8').trim();
    trustAuthority(folder.path, securityFile('authority.crt'));
    browser = await launchBrowser(folder.path);
  });
  after(async () => {
    await browser?.close();
    await launcher.kill();
    folder.remove();
  });

  /** Opens a page that fills in the first sign-in dialog of a navigation, and leaves all others open. */
  async function signingIn(
    username: string,
    password: string,
    opener: Browser | BrowserContext = browser,
  ): Promise<Page> {
    const page = await opener.newPage();
    const session = await page.context().newCDPSession(page);
    let dialogs = 0;
    session.on('Fetch.requestPaused', ({ requestId }) =>
      session.send('Fetch.continueRequest', { requestId }).catch(() => undefined),
    );
    session.on('Fetch.authRequired', async ({ requestId, resourceType }) => {
      const authChallengeResponse = { response: 'ProvideCredentials', username, password } as const;
      if (resourceType === 'Document' && ++dialogs === 1)
        await session.send('Fetch.continueWithAuth', { requestId, authChallengeResponse });
    });
    await session.send('Fetch.enable', { handleAuthRequests: true });
    return page;
  }

  async function createKey(page: Page, key: string): Promise<void> {
    const ui = keyPanelOf(page);
    await ui.turnTo('Write');
    await ui.key.fill(key);
    await ui.editor.fill('confidential');
    await ui.submit('Write', 'Written');
    await ui.read(key, 'confidential');
  }

  for (const host of ['127.0.0.1', 'localhost']) {
    it(`works at ${host}`, async () => {
      const page = await signingIn('admin', token);
      await page.goto(`https://${host}:${port}`);
      await page.getByText('signed in as admin').waitFor();
      await createKey(page, host);
      await page.close();
    });
  }

  it('works with credentials in the URL', async () => {
    const page = await browser.newPage();
    await page.goto(`https://admin:${token}@127.0.0.1:${port}`, { waitUntil: 'commit' });
    await page.getByText('signed in as admin').waitFor();
    await createKey(page, 'url');
    await page.close();
  });

  it('explains a wrong token in a page', async () => {
    const page = await browser.newPage({ httpCredentials: { username: 'admin', password: 'x' } });
    const response = await page.goto(`https://127.0.0.1:${port}`);
    assert.equal(response?.status(), 401);
    await page.getByRole('heading', { name: 'You are not signed in' }).waitFor();
    await page.close();
  });

  /** Adds a user, and returns functions that open a signed-in tab and remove the user. */
  async function addUser(username: string) {
    const users = readFileSync(securityFile('users.txt'), 'utf8');
    const password = `${username}-token`;
    appendFileSync(
      securityFile('users.txt'),
      `user ${username} admin sha256:${hashOf(password)}\n`,
    );
    const probe = await browser.newPage({ httpCredentials: { username, password } });
    await until('the user exists', async () => {
      return (await probe.goto(`https://127.0.0.1:${port}/v1/keys`))?.status() === 200;
    });
    const context = await browser.newContext();
    const openTab = async () => {
      const page = await signingIn(username, password, context);
      await page.goto(`https://127.0.0.1:${port}`);
      await page.getByText(`signed in as ${username}`).waitFor();
      return page;
    };
    return { openTab, removeUser: () => writeFileSync(securityFile('users.txt'), users) };
  }

  it("hides the cluster's data from a user who is removed, but not the user's draft", async () => {
    const { openTab, removeUser } = await addUser('ada');
    const page = await openTab();
    await createKey(page, 'removed');
    const ui = keyPanelOf(page);
    await ui.turnTo('Write');
    await ui.editor.fill('my draft');
    removeUser();
    await page.getByRole('heading', { name: 'You are signed out' }).waitFor();
    assert.deepEqual(await page.locator('pre').allTextContents(), ['my draft']);
    assert.doesNotMatch(await page.content(), /confidential|not responding/);
  });

  it('signs a tab out after another request has made the browser discard the credentials', async () => {
    const { openTab, removeUser } = await addUser('grace');
    const first = await openTab();
    const second = await openTab();
    const session = await second.context().newCDPSession(second);
    await session.send('Network.enable');
    await session.send('Network.setBlockedURLs', { urls: ['*/dashboard/state*'] });
    removeUser();
    await first.getByRole('heading', { name: 'You are signed out' }).waitFor();
    await session.send('Network.setBlockedURLs', { urls: [] });
    await second.getByRole('heading', { name: 'You are signed out' }).waitFor();
  });

  it('works in a browser that sends credentials only after a Basic challenge', async () => {
    const page = await browser.newPage({ httpCredentials: { username: 'admin', password: token } });
    // Chromium sends credentials preemptively, so the node's response to such a browser is simulated.
    await page.route('**/dashboard/state*', (route) =>
      'x-requested-with' in route.request().headers()
        ? route.fulfill({ status: 401 })
        : route.continue(),
    );
    await page.goto(`https://127.0.0.1:${port}`);
    await page.getByText('signed in as admin').waitFor();
    // The page stops allowing challenges if the browser turns out not to need them.
    await page.unrouteAll({ behavior: 'wait' });
    await page.waitForResponse(
      (each) => each.ok() && 'x-requested-with' in each.request().headers(),
    );
    await page.close();
  });
});
