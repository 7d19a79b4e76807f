import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { checkout, outputOf } from '../support/installation.ts';
import { temporaryFolder, until } from '../support/processes.ts';
import { chart, podSpecOf, render, secureValues, setFlags } from './chart.ts';

const folder = temporaryFolder().path;
const server = 'https://127.0.0.1:6443';
const token = randomUUID();
const ca = join(folder, 'apiserver.crt');
const servers: ChildProcess[] = [];
const allFeatures = [
  ...secureValues,
  'replicas=5,zookeeper.enabled=true,rebuild.quorate-4=1,spread.zones=DoNotSchedule',
  'serviceMonitor.enabled=true,serviceMonitor.secretName=scraper,persistence.size=10Gi',
  'extraEnv[0].name=QUORATE_LOG_LEVEL,extraEnv[0].value=warn',
];

function request(path: string, body?: object): Promise<string> {
  const post = body ? ['-H', 'content-type: application/json', '-d', JSON.stringify(body)] : [];
  const access = ['--cacert', ca, '--oauth2-bearer', token];
  return outputOf(folder, ['curl', '-sS', '--fail-with-body', ...access, ...post, server + path]);
}

function install(values: readonly string[], ...flags: readonly string[]): Promise<string> {
  const access = [`--kube-apiserver=${server}`, `--kube-token=${token}`, `--kube-ca-file=${ca}`];
  const args = ['--install', '--namespace=store', 'quorate', chart, ...access, ...setFlags(values)];
  return outputOf(checkout, ['helm', 'upgrade', ...args, ...flags], { KUBECACHEDIR: folder });
}

/** Pod security is enforced on pods only, so this creates them as the controllers would. */
async function createPods(values: readonly string[]): Promise<number> {
  const specs = (await render(values)).flatMap((manifest) => podSpecOf(manifest) ?? []);
  for (const spec of specs) {
    const claim = { name: 'data', persistentVolumeClaim: { claimName: 'data' } };
    if (!spec.volumes.some(({ name }) => name === claim.name)) spec.volumes.push(claim);
    const pod = { metadata: { generateName: 'pod-' }, spec };
    await request('/api/v1/namespaces/store/pods?fieldValidation=Strict', pod);
  }
  return specs.length;
}

async function startApiServer(): Promise<void> {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(join(folder, 'accounts.key'), privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(join(folder, 'tokens.csv'), `${token},admin,admin,system:masters\n`);
  const flags = [
    '--bind-address=127.0.0.1',
    '--advertise-address=127.0.0.1',
    '--endpoint-reconciler-type=none',
    '--etcd-servers=http://127.0.0.1:2379',
    '--cert-dir=.',
    '--token-auth-file=tokens.csv',
    `--service-account-issuer=${server}`,
    '--service-account-key-file=accounts.key',
    '--service-account-signing-key-file=accounts.key',
  ];
  const apiServer = spawn('kube-apiserver', flags, { cwd: folder });
  servers.push(apiServer, spawn('etcd', { cwd: folder, stdio: 'ignore' }));
  let log = '';
  apiServer.stderr.on('data', (chunk) => {
    log = `${log}${chunk}`.slice(-2000);
  });
  await until(
    () => log,
    () => request('/readyz').then(Boolean, () => false),
    120_000,
  );
}

/** Registers the Prometheus Operator's kind, without its schema. */
function defineServiceMonitor(): Promise<string> {
  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  };
  return request('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'servicemonitors.monitoring.coreos.com' },
    spec: {
      group: 'monitoring.coreos.com',
      scope: 'Namespaced',
      names: { kind: 'ServiceMonitor', plural: 'servicemonitors' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
}

describe('kube-apiserver with the restricted policy', () => {
  before(async () => {
    await startApiServer();
    await defineServiceMonitor();
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await request('/api/v1/namespaces', { metadata: { name: 'store', labels } });
    await request('/api/v1/namespaces/store/serviceaccounts', { metadata: { name: 'default' } });
  });
  after(() => {
    for (const child of servers) child.kill('SIGKILL');
  });

  it('installs the defaults and admits the pod', async () => {
    await outputOf(checkout, ['helm', 'lint', '--strict', chart]);
    assert.match(await install([]), /STATUS: deployed/);
    assert.equal(await createPods([]), 1);
  });

  it('upgrades to every feature and admits all three kinds of pod', async () => {
    assert.match(await install(allFeatures), /REVISION: 2/);
    assert.equal(await createPods(allFeatures), 3);
  });

  it('clears a rebuild request', async () => {
    const config = () => request('/api/v1/namespaces/store/configmaps/quorate');
    assert.match(await config(), /rebuild-quorate-4/);
    await install(['rebuild=null'], '--reset-then-reuse-values');
    assert.doesNotMatch(await config(), /rebuild-quorate-4/);
    await install(['rebuild.quorate-2=a'], '--reset-then-reuse-values');
    assert.match(await config(), /rebuild-quorate-2/);
  });

  it('rejects a pod that runs as root', async () => {
    await assert.rejects(createPods(['podSecurityContext.runAsUser=0']), /violates PodSecurity/);
  });

  for (const [value, message] of Object.entries({
    'founders=4,replicas=4': /founders is fixed at installation: keep it at 3/,
    'replicas=2': /replicas must be at least founders/,
    'replicaCount=4': /replicaCount'? (is )?not allowed/,
    'users.secretName=users': /requires tls.secretName/,
    'rebuild.quorate-3=a': /not a pod of this release/,
    'rebuild.quorate-0=a,rebuild.quorate-1=a': /one pod at a time/,
    'backup.enabled=true': /backup.claimName is required/,
  })) {
    it(`rejects an upgrade to ${value}`, () => assert.rejects(install([value]), message));
  }
});
