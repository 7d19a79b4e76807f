import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { checkout, outputOf } from '../../support/cli/installation.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { chart, openValues, podSpecOf, render, secureValues } from './chart.ts';
import { ControlPlane, kubernetesVersion } from './control-plane.ts';

const plane = new ControlPlane('store');
const request = plane.request.bind(plane);
const install = plane.install.bind(plane);
const allFeatures = [
  ...secureValues,
  'replicas=5,zookeeper.enabled=true,rebuild.quorate-4=1,spread.zones=DoNotSchedule',
  'serviceMonitor.enabled=true,serviceMonitor.secretName=scraper,persistence.size=10Gi',
  'extraEnv[0].name=QUORATE_LOG_LEVEL,extraEnv[0].value=warn',
];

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

describe(`kube-apiserver ${await kubernetesVersion()} with the restricted policy`, () => {
  before(async () => {
    await plane.start();
    await defineServiceMonitor();
  });
  after(() => plane.stop());

  it('asks for users or insecure=true, then installs and admits the pod', async () => {
    await assert.rejects(install([]), /set insecure=true .* or set tls.secretName and users/);
    await outputOf(checkout, ['helm', 'lint', '--strict', chart, '--set=insecure=true']);
    assert.match(await install(openValues), /STATUS: deployed/);
    assert.equal(await createPods(openValues), 1);
  });

  it('refuses to keep insecure=true beside users, or to drop users without it', async () => {
    const set = (...values: readonly string[]) =>
      install(values, '--reset-then-reuse-values', '--dry-run=server');
    await assert.rejects(set(...secureValues), /conflicts with insecure=true: set insecure=false/);
    assert.doesNotMatch(await set(...secureValues, 'insecure=false'), /QUORATE_INSECURE/);
    await assert.rejects(set('tls.secretName=nodes,insecure=false'), /without users/);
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

  it('renders a numeric image tag from a values file', async () => {
    const file = join(temporaryFolder().path, 'values.yaml');
    writeFileSync(file, 'image: { tag: 20261225 }');
    assert.match(
      await install(openValues, '--dry-run=server', '-f', file),
      /image: "quorate:20261225"/,
    );
  });

  it('prefers separate machines by a rule that needs no zone labels', async () => {
    const pod = (await render(openValues)).find(({ kind }) => kind === 'StatefulSet')?.spec
      ?.template;
    const podAffinityTerm = {
      topologyKey: 'kubernetes.io/hostname',
      labelSelector: { matchLabels: pod?.metadata.labels },
    };
    assert.deepEqual(pod?.spec.affinity, {
      podAntiAffinity: {
        preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm }],
      },
    });
  });

  it('requires an even spread over the machines that accept pods', async () => {
    const pod = podSpecOf((await render(openValues)).find(({ kind }) => kind === 'StatefulSet'));
    const { whenUnsatisfiable, nodeTaintsPolicy, maxSkew } =
      pod?.topologySpreadConstraints?.find(
        (each) => each['topologyKey'] === 'kubernetes.io/hostname',
      ) ?? {};
    assert.deepEqual([whenUnsatisfiable, nodeTaintsPolicy, maxSkew], ['DoNotSchedule', 'Honor', 1]);
  });

  it('renders each readiness probe', async () => {
    const pathWith = async (value: string) => {
      const set = (await render([...openValues, value])).find(({ kind }) => kind === 'StatefulSet');
      return podSpecOf(set)?.containers[0].readinessProbe.httpGet.path;
    };
    assert.equal(
      await pathWith('readinessConsistency=ONE'),
      '/readyz?consistency=ONE&relative=true',
    );
    assert.equal(await pathWith('readinessRelative=false'), '/readyz?consistency=QUORUM');
    assert.equal(await pathWith('readinessConsistency='), '/readyz');
  });

  for (const isServerSide of [false, true]) {
    it(`upgrades chart 1.0.0 with its values, installed with --server-side=${isServerSide}`, async () => {
      const released = join(temporaryFolder().path, 'released');
      mkdirSync(released);
      await outputOf(checkout, [
        'sh',
        '-c',
        `git archive 20cbb41:${chart} | tar -xC "$0"`,
        released,
      ]);
      const name = `quorate-${isServerSide}`;
      await plane.helm('install', name, released, `--server-side=${isServerSide}`);
      const flags = ['--reuse-values', '--set=updateStrategy=OnDelete'];
      await assert.rejects(plane.helm('upgrade', name, chart, ...flags), /set insecure=true/);
      await plane.helm('upgrade', name, chart, ...flags, '--set=insecure=true');
      const set = await plane.kubectl('get', 'statefulset', name, '-o=yaml');
      for (const text of ['type: OnDelete', 'minReadySeconds: 35', '&relative=true'])
        assert.ok(set.includes(text), set);
      await plane.helm('rollback', name);
    });
  }

  it('rejects a pod that runs as root', async () => {
    await assert.rejects(
      createPods([...openValues, 'podSecurityContext.runAsUser=0']),
      /violates PodSecurity/,
    );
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
    it(`rejects an upgrade to ${value}`, () =>
      assert.rejects(install([...openValues, value]), message));
  }
});
