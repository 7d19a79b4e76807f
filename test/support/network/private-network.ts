/**
 * Runs tests that listen beyond loopback in a network namespace of their own, which nothing else can
 * reach. A process cannot enter a namespace from JavaScript, so the test file runs again inside it.
 */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { temporaryFolder } from '../processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../requirements.ts';

/** The address that the namespace has besides loopback. */
export const networkHost = '10.99.0.1';

const hostsFile = process.env['PRIVATE_NETWORK_HOSTS'];
/** Whether this is the second run of the file, which must skip its other tests. */
export const isInPrivateNetwork: boolean = hostsFile !== undefined;

const namespaces = ['--map-root-user', '--net', '--mount'];
const localhost = '127.0.0.1 localhost\n';

/** Replaces the lines of the namespace's /etc/hosts, other than that of localhost. */
export function setHosts(lines: string): void {
  writeFileSync(hostsFile ?? assert.fail('not in the namespace'), `${localhost}${lines}\n`);
}

interface SuiteOptions {
  /** The `import.meta.url` of the test file, which may have only one such suite. */
  readonly url: string;
  readonly skip?: string | false;
  /** Runs first, outside the namespace. */
  readonly prepare?: () => void;
}

export function describeInPrivateNetwork(
  name: string,
  { url, skip: ownSkip = false, prepare }: SuiteOptions,
  define: () => void,
): void {
  if (isInPrivateNetwork) return void describe(name, define);
  const skip =
    ownSkip ||
    skipWithoutLinux ||
    skipWithoutTool('unshare') ||
    skipWithoutTool('ip') ||
    (spawnSync('unshare', [...namespaces, 'true']).status !== 0 &&
      'needs permission to create namespaces');
  it(name, { skip }, async (t) => {
    prepare?.();
    const folder = temporaryFolder();
    t.after(folder.remove);
    const hosts = join(folder.path, 'hosts');
    writeFileSync(hosts, localhost);
    const setUp = `ip link set lo up; ip address add ${networkHost}/32 dev lo
      mount --bind "$PRIVATE_NETWORK_HOSTS" /etc/hosts; exec "$@" 2>&1`;
    const command = [process.execPath, '--test-reporter=tap', fileURLToPath(url)];
    const child = spawn('unshare', [...namespaces, 'sh', '-ec', setUp, 'sh', ...command], {
      env: { ...process.env, NODE_TEST_CONTEXT: undefined, PRIVATE_NETWORK_HOSTS: hosts },
      stdio: ['ignore', 'pipe', 'inherit'],
      signal: t.signal,
    });
    const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
    assert.equal(code, 0, output);
    assert.match(output, /^# pass [1-9]/m);
  });
}
