/** Signing in to `quorate cluster --secure` with a browser that trusts its authority.crt. */

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { hashOf } from '../../../src/tls/secret.ts';
import {
  launchBrowser,
  skipWithoutBrowser,
  trustAuthority,
} from '../../support/dashboard/browser.ts';
import { launchFirefox, skipWithoutFirefox } from '../../support/dashboard/firefox.ts';
import { keyPanelOf } from '../../support/dashboard/key-panel.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';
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

  async function signIn(page: Page, user: string, password: string): Promise<void> {
    await page.getByLabel('User name').fill(user);
    await page.getByLabel('API token').fill(password);
    await page.getByRole('button', { name: 'Sign in' }).click();
  }

  async function openTab(context: BrowserContext, host = '127.0.0.1'): Promise<Page> {
    const page = await context.newPage();
    await page.goto(`https://${host}:${port}`);
    return page;
  }

  const signedOut = (page: Page) =>
    page.getByRole('heading', { name: 'You are signed out' }).waitFor();

  async function signInAndOut(page: Page): Promise<void> {
    await signIn(page, 'admin', token);
    await page.getByRole('button', { name: 'Sign out' }).click();
    await signedOut(page);
  }

  async function createKey(page: Page, key: string): Promise<void> {
    const ui = keyPanelOf(page);
    await ui.turnTo('Write');
    await ui.key.fill(key);
    await ui.editor.fill('confidential');
    await ui.submit('Write', 'Written');
    await ui.read(key, 'confidential');
  }

  it('signs in and out, and a mistyped token affects only its tab', async () => {
    const context = await browser.newContext();
    const first = await openTab(context, 'localhost');
    await signIn(first, 'admin', token);
    await first.getByText('signed in as admin').waitFor();
    const second = await openTab(context, 'localhost');
    await signIn(second, 'admin', 'mistypéd');
    await second.getByText('does not accept your credentials').waitFor();
    await first.bringToFront();
    await first.reload();
    await createKey(first, 'note');
    await second.bringToFront();
    await signIn(second, 'admin', token);
    await second.getByRole('button', { name: 'Sign out' }).click();
    for (const page of [second, first]) {
      await page.bringToFront();
      await signedOut(page);
      assert.doesNotMatch(await page.content(), /confidential/);
      await page.reload();
      await signedOut(page);
    }
    await context.close();
  });

  it('signs out a tab that shows another page', async () => {
    const context = await browser.newContext();
    const away = await openTab(context);
    await signIn(away, 'admin', token);
    await away.getByText('signed in as admin').waitFor();
    await away.goto(`https://127.0.0.1:${port}/healthz`);
    await signInAndOut(await openTab(context));
    await away.goBack({ waitUntil: 'commit' });
    await signedOut(away);
    assert.equal(await away.evaluate('sessionStorage.length'), 0);
    await context.close();
  });

  it('stays signed out although the browser has cached credentials', async () => {
    const context = await browser.newContext();
    const page = await openTab(context);
    await signIn(page, 'admin', token);
    const metrics = await context.newPage();
    await metrics.goto(`https://admin:${token}@127.0.0.1:${port}/metrics`);
    await page.getByRole('button', { name: 'Sign out' }).click();
    await signedOut(page);
    await page.reload();
    await signedOut(page);
    await signedOut(await openTab(context));
    await context.close();
  });

  it('discards the drafts of all tabs at a sign-out', async () => {
    const context = await browser.newContext();
    const page = await openTab(context);
    const ui = keyPanelOf(page);
    await signIn(page, 'admin', token);
    await ui.turnTo('Write');
    await ui.editor.fill('my draft');
    await signInAndOut(await openTab(context));
    await signedOut(page);
    assert.doesNotMatch(await page.content(), /my draft/);
    await signIn(page, 'admin', token);
    await ui.turnTo('Write');
    assert.equal(await ui.editor.inputValue(), '');
    await context.close();
  });

  it('signs in and out in Firefox', {
    skip: skipUnlessLong || skipWithoutFirefox(),
  }, async (context) => {
    const open = await launchFirefox(context);
    const signingIn = async (password: string) => {
      const tab = await open(`https://127.0.0.1:${port}`);
      await tab.shows('You are signed out');
      await tab.type(`admin\t${password}\n`);
      return tab;
    };
    const first = await signingIn(token);
    await first.shows('signed in as admin');
    const second = await signingIn('mistyped');
    await second.shows('does not accept your credentials');
    await first.reload();
    await first.shows('No locks.');
    await first.type('/absent\n');
    await first.shows('Never written');
    await open(`https://admin:${token}@127.0.0.1:${port}/metrics`);
    await first.reload();
    await first.shows('signed in as admin');
    await first.evaluate(`document.querySelector('header button').focus()`);
    await first.type('\n');
    await first.shows('You are signed out');
    await first.reload();
    await first.shows('You are signed out');
  });

  it('shows the sign-in form at a URL with credentials', async () => {
    const page = await browser.newPage();
    await page.goto(`https://admin:x@127.0.0.1:${port}`, { waitUntil: 'commit' });
    await signedOut(page);
    await page.close();
  });

  it("challenges only the dashboard's requests without a dialog", async () => {
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    for (const [path, headers, scheme] of [
      ['/', { accept: 'text/html' }, 'Bearer'],
      ['/v1/keys', { 'x-requested-with': 'dashboard' }, 'Bearer'],
      ['/v1/keys', { accept: 'text/html' }, 'Basic'],
      ['/', {}, 'Basic'],
    ] as const) {
      const response = await context.request.get(`https://127.0.0.1:${port}${path}`, { headers });
      assert.equal(response.status(), 401);
      assert.equal(response.headers()['www-authenticate'], `${scheme} realm="Quorate"`);
    }
    await context.close();
  });

  it("follows a user's roles, and keeps a removed user's draft for that user only", async () => {
    const users = readFileSync(securityFile('users.txt'), 'utf8');
    const giveRole = (role: string) =>
      writeFileSync(
        securityFile('users.txt'),
        `${users}role other read other:\nuser ada ${role} sha256:${hashOf('token')}\n`,
      );
    giveRole('admin');
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    const userExists = () =>
      until('the user exists', async () => {
        const headers = { authorization: 'Bearer token' };
        return (await context.request.get(`https://127.0.0.1:${port}`, { headers })).ok();
      });
    await userExists();
    const page = await openTab(context);
    const ui = keyPanelOf(page);
    await signIn(page, 'ada', 'token');
    await page.getByRole('button', { name: 'Sample' }).click();
    await createKey(page, 'salary');
    await ui.turnTo('Write');
    await ui.ttl.selectOption('60s');
    await page.locator('.traffic .lists').waitFor();

    giveRole('other');
    await ui.shown('may not read');
    await page.getByText('Your roles do not allow reading locks').waitFor();
    assert.equal(await ui.editor.inputValue(), '');
    assert.equal(await page.locator('.traffic .lists, .list button, pre').count(), 0);

    giveRole('admin');
    await page.getByText('No locks.').waitFor();
    await ui.shown('confidential');

    await ui.editor.fill('my draft');
    writeFileSync(securityFile('users.txt'), users);
    await signedOut(page);
    assert.deepEqual(await page.locator('pre').allTextContents(), ['my draft']);
    assert.doesNotMatch(await page.content(), /confidential|not responding/);
    giveRole('admin');
    await userExists();
    await signIn(page, 'ada', 'token');
    assert.equal(await ui.editor.inputValue(), 'my draft');

    writeFileSync(securityFile('users.txt'), users);
    await signedOut(page);
    await signIn(page, 'admin', token);
    await ui.turnTo('Write');
    assert.deepEqual([await ui.key.inputValue(), await ui.editor.inputValue()], ['', '']);
    await context.close();
  });
});
