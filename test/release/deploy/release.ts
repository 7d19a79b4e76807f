/** Stands in for the kubelet and cluster DNS: runs the pods of a rendered chart in sandboxes. */
import assert from 'node:assert/strict';
import { type Manifest, type PodSpec, type Probe, podSpecOf, probes, render } from './chart.ts';
import { passesProbe, runPod, writeConfigMap } from './pod.ts';
import { publish, type Sandbox } from './sandbox.ts';

export const domain = 'default.svc.cluster.local';

export class Release {
  readonly #pods = new Map<number, Sandbox>();
  readonly #ready = new Set<number>();
  readonly #values: readonly string[];
  #manifests: readonly Manifest[] = [];

  constructor(values: readonly string[]) {
    this.#values = values;
  }

  /** Renders new values, which must not change the pod template: that would restart every pod. */
  async apply(...values: readonly string[]): Promise<void> {
    const before = this.#statefulSet?.template;
    this.#manifests = await render([...this.#values, ...values]);
    assert.equal(this.#statefulSet?.podManagementPolicy, 'Parallel');
    if (before !== undefined) assert.deepEqual(this.#statefulSet?.template, before);
    for (const { data, metadata } of this.#manifests) {
      if (data !== undefined) writeConfigMap(metadata.name, data);
    }
  }

  start(ordinal: number, { isDnsLate = false } = {}): Sandbox {
    const pod = this.run('StatefulSet', `quorate-${ordinal}`);
    this.#pods.set(ordinal, pod);
    if (!isDnsLate) this.publishNames();
    return pod;
  }

  /** Starts the pod template of a workload. */
  run(kind: string, podName: string): Sandbox {
    return runPod(this.#podSpec(kind), podName);
  }

  passes(ordinal: number, probe: Probe): Promise<boolean> {
    return passesProbe(this.#podSpec('StatefulSet'), this.pod(ordinal), probe);
  }

  async untilReady(...ordinals: readonly number[]): Promise<void> {
    for (const ordinal of ordinals) {
      for (const probe of probes) await this.pod(ordinal).until(() => this.passes(ordinal, probe));
      this.#ready.add(ordinal);
      this.publishNames();
    }
  }

  stop(ordinal: number): Promise<void> {
    this.#ready.delete(ordinal);
    this.publishNames();
    return this.pod(ordinal).terminate();
  }

  pod(ordinal: number): Sandbox {
    return this.#pods.get(ordinal) ?? assert.fail(`pod ${ordinal} was not started`);
  }

  publishNames(): void {
    for (const { metadata, spec } of this.#manifests.filter(({ kind }) => kind === 'Service')) {
      const host = `${metadata.name}.${domain}`;
      const pods = [...this.#pods].filter(
        ([ordinal]) => spec?.publishNotReadyAddresses || this.#ready.has(ordinal),
      );
      publish(
        host,
        pods.map(([, { address }]) => address),
      );
      if (metadata.name !== this.#statefulSet?.serviceName) continue;
      for (const [ordinal, { address }] of pods) publish(`quorate-${ordinal}.${host}`, [address]);
    }
  }

  uninstall(): void {
    for (const pod of this.#pods.values()) pod.kill();
  }

  get #statefulSet(): Manifest['spec'] {
    return this.#manifests.find(({ kind }) => kind === 'StatefulSet')?.spec;
  }

  #podSpec(kind: string): PodSpec {
    return podSpecOf(this.#manifests.find((each) => each.kind === kind)) ?? assert.fail(kind);
  }
}
