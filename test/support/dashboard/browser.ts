import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';
import { skipWithoutTool } from '../requirements.ts';

/** A Chromium that the system has installed; nothing is downloaded. */
const path = [
  process.env['CHROMIUM'] ?? '',
  ...['chromium', 'chromium-browser', 'google-chrome'].map((name) => `/usr/bin/${name}`),
].find((candidate) => candidate !== '' && existsSync(candidate));

/** The node:test skip reason for browser tests; `false` if a browser is available. */
export const skipWithoutBrowser = skipWithoutTool('Chromium (or set CHROMIUM)', path !== undefined);

/** @param home the home directory, which holds the browser's trusted certificates on Linux. */
export function launchBrowser(home?: string): Promise<Browser> {
  // The sandbox needs privileges that containers rarely have. Tests only open local pages.
  const args = ['--no-sandbox', '--disable-gpu'];
  const env = { ...process.env, ...(home !== undefined && { HOME: home }) };
  return chromium.launch({ executablePath: path ?? '', args, env });
}

/** Adds a CA to the NSS database in `home`, as importing it in Chromium's settings does. */
export function trustAuthority(home: string, certificate: string): void {
  const folder = join(home, '.pki', 'nssdb');
  mkdirSync(folder, { recursive: true });
  const certutil = (...args: string[]) =>
    execFileSync('certutil', ['-d', `sql:${folder}`, ...args]);
  certutil('-N', '--empty-password');
  certutil('-A', '-t', 'C,,', '-n', 'Quorate', '-i', certificate);
}

/** Collects a page's console errors and requests to other origins. */
export function faultsOf(page: Page): readonly string[] {
  const faults: string[] = [];
  page.on('console', (message) => {
    if (message.type() === 'error') faults.push(`console: ${message.text()}`);
  });
  page.on('pageerror', (error) => faults.push(`thrown: ${error.message}`));
  page.on('request', (request) => {
    const { protocol, hostname } = new URL(request.url());
    const isOwn = protocol === 'data:' || hostname === '127.0.0.1';
    if (!isOwn) faults.push(`request to ${request.url()}`);
  });
  return faults;
}
