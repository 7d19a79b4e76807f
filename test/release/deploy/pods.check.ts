import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../../src/client/index.ts';
import { outputOf } from '../../support/cli/installation.ts';
import { openValues, secureValues } from './chart.ts';
import { domain, Release } from './release.ts';
import { createNetwork, hostsFile, image, scratch, volume } from './sandbox.ts';

const service = `quorate.${domain}:9090`;
const certificate = join(scratch, 'certificates/users/backup.pem');
const keys = Array.from({ length: 100 }, (_, index) => `key:${index}`);
const missingTempDirectory = 'extraEnv[0].name=QUORATE_TEMP_DIR,extraEnv[0].value=/missing';
const release = new Release(secureValues);

function quorate(...args: readonly string[]): Promise<string> {
  const env = { QUORATE_SERVER: service, QUORATE_CERTIFICATE: certificate, QUORATE_TIMEOUT: '10s' };
  return outputOf(scratch, [join(image.root, 'opt/quorate/bin/quorate'), ...args], env);
}

async function createSecrets(): Promise<void> {
  const lines = [0, 1, 2, 3].map((n) => `quorate-${n} quorate-${n}.quorate-peers.${domain} 9090\n`);
  writeFileSync(join(scratch, 'replicas.txt'), lines.join(''));
  await quorate('certificates', 'backup');
  mkdirSync(join(scratch, 'certificates/accounts'));
  writeFileSync(join(scratch, 'certificates/accounts/users.txt'), 'user backup admin\n');
  await outputOf(scratch, [
    'sh',
    '-c',
    `chgrp -R ${image.uid} certificates; chmod -R g+rX certificates`,
  ]);
}

async function changeRing(...change: readonly string[]): Promise<void> {
  const { planId } = JSON.parse(await quorate('ring', ...change, '--json'));
  assert.ok(JSON.parse(await quorate('ring', ...change, '--commit', planId, '--json')).isBegun);
  await quorate('ring', 'status', '--watch');
}

async function restart(ordinal: number): Promise<void> {
  await release.stop(ordinal);
  release.start(ordinal);
  await release.untilReady(ordinal);
  await quorate('status', '--wait', '2m');
}

/** Lists a pod's own copies. Call this before reading the keys, because reads repair them. */
async function storedKeys(ordinal: number): Promise<readonly string[]> {
  const entries = await quorate('entries', '--json', '-s', release.pod(ordinal).address);
  return keys.filter((key) => entries.includes(`"${key}"`));
}

describe("the chart's pods without users", () => {
  const plain = new Release(openValues);
  before(async () => {
    createNetwork();
    await outputOf(scratch, ['mount', '--bind', hostsFile, '/etc/hosts']);
  });
  after(() => plain.uninstall());

  it('are live but not ready alone, then serve under the name of the Service', async () => {
    await plain.apply();
    await plain.start(0).until(() => plain.passes(0, 'livenessProbe'));
    assert.equal(await plain.passes(0, 'readinessProbe'), false);
    for (const ordinal of [1, 2]) plain.start(ordinal);
    await plain.untilReady(0, 1, 2);
    assert.equal((await plain.pod(1).exec(['quorate', 'put', 'greeting', 'hello'])).code, 0);
    assert.match(await (await fetch(`http://${service}/v1/keys/greeting`)).text(), /hello/);
  });

  it('stay live but turn unready without a quorum', async () => {
    await Promise.all([plain.stop(1), plain.stop(2)]);
    await plain.pod(0).until(async () => !(await plain.passes(0, 'readinessProbe')));
    assert.ok(await plain.passes(0, 'livenessProbe'));
    await plain.stop(0);
  });
});

describe("the chart's only founder", () => {
  const grown = new Release([...openValues, 'founders=1']);
  const run = async (ordinal: number, ...args: readonly string[]) => {
    const { code, stdout, stderr } = await grown.pod(ordinal).exec(['quorate', ...args]);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  after(() => grown.uninstall());

  it('creates a cluster only as the only pod', async () => {
    rmSync(join(scratch, 'volumes'), { recursive: true });
    await grown.apply('replicas=3');
    await grown.start(0).expectExit(2);
    assert.match(grown.pod(0).log, /if this is a new cluster, set replicas=1/);
    await grown.apply('replicas=1');
    grown.start(0);
    await grown.untilReady(0);
    await run(0, 'put', 'greeting', 'hello');
    await grown.apply('replicas=3');
    for (const ordinal of [1, 2]) {
      grown.start(ordinal);
      await grown.untilReady(ordinal);
      const join = ['ring', 'join', `quorate-${ordinal}`, '--json'];
      await run(0, ...join, '--commit', JSON.parse(await run(0, ...join)).planId);
      await run(0, 'ring', 'status', '--watch');
    }
    await grown.stop(0);
    grown.start(0);
    await grown.untilReady(0);
  });

  it('creates no second cluster on an empty volume, and rebuilds as advised', async () => {
    await grown.stop(0);
    rmSync(volume('data-quorate-0'), { recursive: true });
    await grown.start(0).expectExit(2);
    assert.match(grown.pod(0).log, /set rebuild.quorate-0=LABEL/);
    await grown.apply('replicas=3,rebuild.quorate-0=disk-2');
    grown.start(0);
    await grown.untilReady(0);
    assert.match(await run(0, 'get', 'greeting'), /hello/);
    await Promise.all([0, 1, 2].map((ordinal) => grown.stop(ordinal)));
  });
});

let client: QuorateClient;

async function expectEveryKey(): Promise<void> {
  await quorate('status', '--wait', '2m');
  for (const key of keys) assert.equal(await client.get(key), key);
}

/** Runs an operation while a client writes and reads, and allows no request to fail. */
async function underLoad(operation: () => Promise<void>): Promise<number> {
  let isDone = false;
  let count = 0;
  const failures: string[] = [];
  const load = async () => {
    for (; !isDone && failures.length < 10; count++) {
      try {
        await client.put(`load:${count % 50}`, String(count));
        assert.equal(await client.get(`load:${count % 50}`), String(count));
      } catch (error: unknown) {
        failures.push(`${new Date().toISOString()} ${error}`);
      }
    }
  };
  await Promise.all([
    load(),
    operation().finally(() => {
      isDone = true;
    }),
  ]);
  const logs = [0, 1, 2, 3].map((ordinal) => release.pod(ordinal).log);
  assert.equal(failures.length, 0, [...failures, ...logs].join('\n'));
  return 2 * count;
}

async function replaceVolume(ordinal: number): Promise<void> {
  const claim = `data-quorate-${ordinal}`;
  const stored = await storedKeys(ordinal);
  assert.notDeepEqual(stored, []);
  await release.stop(ordinal);
  rmSync(volume(claim), { recursive: true });
  await release.start(ordinal).expectExit(2);
  assert.match(release.pod(ordinal).log, /--rebuild/);
  await release.apply(`replicas=4,rebuild.quorate-${ordinal}=disk-2`);
  release.start(ordinal);
  await release.untilReady(ordinal);
  await release
    .pod(ordinal)
    .until(() => release.pod(ordinal).log.includes('rebuilt: serving reads'));
  assert.deepEqual(await storedKeys(ordinal), stored);
  await expectEveryKey();
  const discarded = () =>
    readdirSync(join(volume(claim), 'data')).filter((name) => /^discarded/.test(name));
  const afterRebuild = discarded();
  await restart(ordinal);
  assert.deepEqual(discarded(), afterRebuild);
}

describe("the chart's pods with TLS and users", () => {
  after(async () => {
    release.uninstall();
    await client?.close();
  });

  it('form a cluster', async () => {
    rmSync(join(scratch, 'volumes'), { recursive: true });
    await createSecrets();
    await release.apply();
    for (const ordinal of [0, 1, 2]) release.start(ordinal);
    await release.untilReady(0, 1, 2);
    client = await QuorateClient.connect(`quorate://${service}`, { certificate });
    for (const key of keys) await client.put(key, key);
    await expectEveryKey();
  });

  it('scale up although DNS is late', async () => {
    await release.apply('replicas=4');
    const pod = release.start(3, { isDnsLate: true });
    await pod.until(() => pod.log.includes('cannot join yet'));
    release.publishNames();
    await release.untilReady(3);
    await changeRing('join', 'quorate-3');
    assert.notDeepEqual(await storedKeys(3), []);
    await expectEveryKey();
  });

  it('complete a rolling restart at new addresses without a failed request', async (t) => {
    const count = await underLoad(async () => {
      for (const ordinal of [3, 2, 1, 0]) await restart(ordinal);
    });
    t.diagnostic(`${count} requests`);
  });

  it("rebuild a founder's lost volume, once", () => replaceVolume(0));
  it("rebuild a later pod's lost volume, once", () => replaceVolume(3));

  it('compact on request at the next start, and start even if that fails', async () => {
    const folder = volume('data-quorate-1');
    const request = () => release.pod(1).exec(['touch', '/var/lib/quorate/compact']);
    const inode = () => statSync(join(folder, 'data/data.mdb')).ino;
    const [stored, original] = [await storedKeys(1), inode()];
    await request();
    await underLoad(() => restart(1));
    assert.notEqual(inode(), original, release.pod(1).log);
    assert.deepEqual(await storedKeys(1), stored);

    const leftover = join(folder, 'data/interrupted.compacted');
    writeFileSync(leftover, '');
    await request();
    await release.stop(1);
    const failing = new Release([...secureValues, 'replicas=4', missingTempDirectory]);
    await failing.apply();
    const pod = failing.start(1);
    await pod.until(() => failing.passes(1, 'livenessProbe'));
    assert.match(pod.log, /compaction failed/);
    assert.ok(!existsSync(leftover) && !existsSync(join(folder, 'compact')));
    await failing.stop(1);
    release.start(1);
    await release.untilReady(1);
    await expectEveryKey();
  });

  it('recover from a full shutdown with one founder missing', async () => {
    await Promise.all([0, 1, 2, 3].map((ordinal) => release.stop(ordinal)));
    for (const ordinal of [1, 2, 3]) release.start(ordinal);
    await release.untilReady(1, 2, 3);
    release.start(0);
    await release.untilReady(0);
    await expectEveryKey();
  });

  it('scale down after a decommission', async () => {
    await changeRing('leave', 'quorate-3');
    await release.apply('replicas=3');
    await release.stop(3);
    for (const ordinal of [0, 1, 2]) assert.deepEqual(await storedKeys(ordinal), keys);
    await expectEveryKey();
  });

  it('are exported by the backup job', async () => {
    await release.run('CronJob', 'backup').expectExit(0);
    const folder = join(volume('exports-backup'), 'quorate-exports');
    const text = readFileSync(join(folder, readdirSync(folder)[0] ?? ''), 'utf8');
    for (const key of keys) assert.ok(text.includes(`"${key}"`), key);
  });
});
