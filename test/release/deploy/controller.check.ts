/** Follows the procedures of docs/operate/kubernetes.md with the real StatefulSet controller and real nodes. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, it } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../support/processes.ts';
import { ControlPlane, kubernetesVersion } from './control-plane.ts';
import { Kubelet, namespace } from './kubelet.ts';
import { writeConfigMap } from './pod.ts';
import { createNetwork, waitMs } from './sandbox.ts';

const plane = new ControlPlane(namespace);
const kubelet = new Kubelet(plane);
const setPath = `/apis/apps/v1/namespaces/${namespace}/statefulsets/quorate`;

const set = (...values: readonly string[]) => plane.install(values, '--reset-then-reuse-values');

/** Waits until the controller has seen the latest upgrade and reports these numbers of pods. */
function untilPods(expected: { readonly ready: number; readonly updated: number }): Promise<void> {
  let text = '';
  const holds = async () => {
    await sleep(500);
    const { metadata, status } = JSON.parse(await plane.request(setPath));
    text = JSON.stringify(status);
    const { observedGeneration, readyReplicas = 0, replicas, updatedReplicas = 0 } = status;
    const isCurrent = observedGeneration === metadata.generation && replicas === 3;
    return isCurrent && readyReplicas === expected.ready && updatedReplicas === expected.updated;
  };
  return until(() => `${text}\n${kubelet.logs}`, holds, waitMs);
}

/** Runs an operation while a client writes through every ready pod, and allows no put to fail. */
async function underLoad(operation: () => Promise<void>): Promise<void> {
  let isDone = false;
  const failures: string[] = [];
  const put = async (address: string) => {
    const response = await fetch(`http://${address}:9090/v1/keys/k`, { method: 'PUT', body: 'x' });
    const text = await response.text();
    if (!response.ok) failures.push(text);
  };
  const load = async () => {
    for (; !isDone; await sleep(100)) {
      if (kubelet.endpoints.length < 2) failures.push('fewer than two pods are ready');
      await Promise.all(kubelet.endpoints.map(put));
    }
  };
  await Promise.all([
    load(),
    operation().finally(() => {
      isDone = true;
    }),
  ]);
  assert.deepEqual([...new Set(failures)], []);
}

describe(`the StatefulSet controller ${await kubernetesVersion()}`, () => {
  before(async () => {
    createNetwork();
    await plane.start();
    plane.startStatefulSetController();
    kubelet.canRun = (_, { image }) => image.startsWith('pushed:');
    kubelet.start();
  });
  beforeEach(() => {
    kubelet.deleted.length = 0;
    kubelet.dnsDelayMs = () => 0;
  });
  after(() => kubelet.stop().finally(() => plane.stop()));

  it('repairs a failed first install once the stuck pods are deleted', async () => {
    // Without this pause between pods, only readiness protects the quorum, as on Kubernetes 1.33.
    await plane.install(['insecure=true,minReadySeconds=0']);
    const config = await plane.kubectl('get', 'configmap', 'quorate', '-o=json');
    writeConfigMap('quorate', JSON.parse(config).data);
    await untilPods({ ready: 0, updated: 3 });
    const notes = await set('image.repository=pushed');
    await untilPods({ ready: 0, updated: 1 });
    const [, command] = /kubectl (.* delete pod .*)/.exec(notes) ?? assert.fail(notes);
    await plane.kubectl(...(command ?? '').split(' '));
    await untilPods({ ready: 3, updated: 3 });
  });

  it('rolls out without a failed put while some DNS caches are stale', async () => {
    kubelet.dnsDelayMs = (name) => (name === 'quorate-0' ? 0 : 15_000);
    await underLoad(async () => {
      await set('image.tag=next');
      await untilPods({ ready: 3, updated: 3 });
    });
    assert.deepEqual(kubelet.deleted, ['quorate-2', 'quorate-1', 'quorate-0']);
  });

  it('stops a bad rollout at the highest pod, and an upgrade repairs it', async () => {
    await underLoad(async () => {
      await set('image.repository=misspelt');
      await untilPods({ ready: 2, updated: 1 });
      await set('image.repository=pushed');
      await untilPods({ ready: 3, updated: 3 });
    });
    assert.deepEqual(kubelet.deleted, ['quorate-2', 'quorate-2']);
  });

  it('with one pod down, rolls out only after that pod is replaced', async () => {
    const fix = 'resources.limits.memory=2Gi';
    const rejection = /quorate-0 is not ready.*updateStrategy=OnDelete/;
    kubelet.canRun = (name, { resources }) =>
      name !== 'quorate-0' || resources.limits.memory === '2Gi';
    await untilPods({ ready: 2, updated: 3 });
    await underLoad(async () => {
      await assert.rejects(set(fix), rejection);
      // Values outside the pod template, such as a rebuild request, start no rollout.
      await set('rebuild.quorate-0=a');
      await set(fix, 'updateStrategy=OnDelete', 'rebuild=null');
      await untilPods({ ready: 2, updated: 0 });
      await assert.rejects(set('updateStrategy=RollingUpdate'), rejection);
      await plane.kubectl('delete', 'pod', 'quorate-0');
      await untilPods({ ready: 3, updated: 1 });
      await set('updateStrategy=RollingUpdate');
      await untilPods({ ready: 3, updated: 3 });
    });
    assert.deepEqual(kubelet.deleted, ['quorate-0', 'quorate-2', 'quorate-1']);
  });
});
