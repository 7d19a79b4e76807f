/**
 * Runs the `sh` samples of the deployment pages verbatim, as one operator's session. The
 * recipes that add, restart and retire nodes or renew certificates run only in the release check and
 * the long suite.
 */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { after, before, it } from 'node:test';
import { canMakeMachines, Machines } from '../../support/cluster/machines.ts';
import { samplesOf } from '../../support/docs/page-samples.ts';
import { deploymentPages, readPages } from '../../support/docs/pages.ts';
import { skipUnlessLong } from '../../support/long-suite.ts';

/** The services run as their own user, who cannot read a checkout that was built under umask 077. */
const isReadableByOthers = (statSync(new URL(import.meta.url)).mode & 0o004) !== 0;
const skip =
  (!canMakeMachines && 'needs permission to create namespaces') ||
  (!isReadableByOthers && 'needs a checkout that other users can read');

/** Samples that no recipe includes yet. */
const pending = new Set(
  readPages()
    .filter(({ path }) => deploymentPages.includes(path))
    .flatMap(({ text }) => text.split(/^## /m))
    .flatMap((section) =>
      samplesOf(section)
        .filter(({ language }) => language === 'sh')
        .map(({ text }) => ({ heading: section.split('\n', 1)[0], text })),
    ),
);

/** Takes the next sample under each heading, as one script. */
function script(...headings: readonly string[]): string {
  return headings
    .map((heading) => {
      const sample = [...pending].find((each) => each.heading === heading) ?? assert.fail(heading);
      pending.delete(sample);
      return sample.text;
    })
    .join('\n');
}

const recipes = {
  install: script('Create certificates and users', 'Install the nodes', 'Connect and load data'),
  addUser: script('Add a user'),
  rotateToken: script('Rotate an API token', 'Remove a user'),
  export: script('Export', 'Schedule exports', 'Restore deleted keys'),
  rebuild: script('Rebuild a lost disk', 'Rebuild a lost disk'),
  takeSnapshots: script('Take snapshots'),
  restoreSnapshots: script('Restore snapshots'),
  addNode: script('Add a node'),
  restart: script('Rolling restart'),
  retire: script('Retire a machine'),
  renew: script('Renew certificates'),
};

let machines: Machines;
before(async () => {
  if (skip === false) machines = await Machines.start(['db1', 'db2', 'db3', 'db4']);
});
after(() => machines?.stop());

function asOperator(commands: string): Promise<string> {
  const login = 'cd ~/cluster; export QUORATE_CERTIFICATE=~/cluster/certificates/users/ops.pem';
  return machines.run(`${login}\n${commands}`);
}

const greeting = /^hello from three machines$/m;

it('secures three nodes and imports a CSV file', { skip }, async () => {
  const output = await machines.run(recipes.install);
  assert.match(output, /All is well: any one node may fail/);
  assert.match(output, greeting);
});

it('adds a user with an API token', { skip }, async () => {
  assert.match(await asOperator(recipes.addUser), /^4$/m);
});

it('rotates an API token and removes the old user', { skip }, async () => {
  const get = `curl -fsS --cacert certificates/authority.crt -H "Authorization: Bearer $token" \\
    https://10.0.0.1:9090/v1/keys/price:tea`;
  const commands = `${recipes.rotateToken}sleep 2\n${get}`;
  assert.match(await asOperator(commands), /^4$/m);
  assert.match(
    await machines.run("ssh root@db1 'cat /var/lib/quorate.log'"),
    /"removed":"checkout"/,
  );
});

it('exports the cluster and restores a deleted key', { skip }, async () => {
  const output = await asOperator(recipes.export);
  assert.match(output, /^jsonl +2 +0 +yes$/m);
  assert.match(output, /^\d{4}-\d\d-\d\d-\d{6}\.ndjson$/m);
  assert.match(output, greeting);
});

it('keeps serving after a disk is lost, and rebuilds the node', { skip }, async () => {
  await machines.replace('db2');
  assert.match(await asOperator('quorate get greeting'), greeting);
  await asOperator(`cp certificates/users/backup.pem lost.pem\n${recipes.rebuild}`);
  await assert.rejects(
    asOperator('quorate get greeting --certificate lost.pem'),
    /backup has been revoked/,
  );
  assert.match(
    await machines.run("ssh root@db2 'cat /var/lib/quorate.log'"),
    /rebuilt: serving reads again/,
  );
  assert.match(await asOperator('quorate entries -s 10.0.0.2:9090'), /greeting.*price:tea/s);
});

it('restores the cluster from snapshots', { skip }, async () => {
  await asOperator(`${recipes.takeSnapshots}quorate put greeting overwritten`);
  assert.match(await asOperator(`${recipes.restoreSnapshots}quorate get greeting`), greeting);
});

const longOnly = { skip: skip || skipUnlessLong };

/** No client reads these keys, so read repair cannot replace the transfers of a ring change. */
const unreadKeys = Array.from({ length: 20 }, (_, index) => `unread:${index}`);

async function unreadKeysOn(host: string): Promise<readonly string[]> {
  const entries = await asOperator(`quorate entries --json -s ${host}:9090`);
  return unreadKeys.filter((key) => entries.includes(`"${key}"`));
}

it('adds a node that restarts without --join', longOnly, async () => {
  const rows = unreadKeys.map((key) => `${key},x`).join('\n');
  await asOperator(`echo 'key,value\n${rows}' > unread.csv; quorate import unread.csv`);
  const plan = await asOperator(recipes.addNode);
  const [commit] = /quorate ring join db4 --commit \S+/.exec(plan) ?? assert.fail(plan);
  const restart = "ssh root@db4 'systemctl restart quorate'";
  const wait = 'until quorate ping -s 10.0.0.4:9090; do sleep 1; done';
  await asOperator(`${restart}; ${wait}; ${commit}; quorate ring status --watch`);
  const { ranges } = JSON.parse(await asOperator('quorate ring -o json'));
  assert.ok(ranges.some(({ owner }: { owner: string }) => owner === 'db4'));
  assert.notDeepEqual(await unreadKeysOn('10.0.0.4'), [], 'db4 has received no keys');
});

it('performs a rolling restart', longOnly, async () => {
  await asOperator(recipes.restart);
  assert.match(await asOperator('quorate status'), /All is well/);
});

it('retires a machine, whose certificates stop working', longOnly, async () => {
  const plan = await asOperator('quorate ring leave db4');
  const [commit] = /quorate ring leave db4 --commit \S+/.exec(plan) ?? assert.fail(plan);
  await asOperator(`${commit}; quorate ring status --watch
    mkdir leaked; cp certificates/nodes/db4.pem certificates/users/backup.pem leaked/
    ${recipes.retire}sleep 2`);
  for (const host of ['10.0.0.1', '10.0.0.2', '10.0.0.3']) {
    assert.deepEqual(await unreadKeysOn(host), unreadKeys, `${host} lacks keys`);
  }
  const join = 'replica db4 --join 10.0.0.1:9090 --users users.txt --certificate leaked/db4.pem';
  await assert.rejects(asOperator(`quorate ${join}`), /rejected certificate/);
  const get = 'quorate get greeting --certificate leaked/backup.pem';
  await assert.rejects(asOperator(get), /backup has been revoked/);
  await asOperator('ssh root@db3 systemctl start quorate-backup');
  assert.match(await asOperator('quorate status --wait 1m'), /All is well/);
});

it('renews certificates, which the nodes serve without a restart', longOnly, async () => {
  const serial = `openssl s_client -connect 10.0.0.2:9090 < /dev/null 2> /dev/null |
    openssl x509 -noout -serial`;
  const before = await asOperator(serial);
  // A missing certificate is issued like one that is about to expire.
  await asOperator(`rm certificates/nodes/*.pem\n${recipes.renew}sleep 2`);
  assert.notEqual(await asOperator(serial), before);
  assert.match(await asOperator('quorate status'), /All is well/);
});

it('has a recipe for every sample', () => {
  assert.deepEqual([...pending], []);
});
