/** Stands in for the kubelet and cluster DNS: runs the pods of a rendered chart in sandboxes. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execute } from '../support/installation.ts';
import { type Manifest, type PodSpec, type Probe, podSpecOf, probes, render } from './chart.ts';
import { publish, Sandbox, scratch, volume } from './sandbox.ts';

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
      if (data === undefined) continue;
      rmSync(volume(metadata.name), { recursive: true });
      for (const [file, text] of Object.entries(data)) {
        writeFileSync(join(volume(metadata.name), file), text);
      }
    }
  }

  start(ordinal: number, { isDnsLate = false } = {}): Sandbox {
    const pod = this.run('StatefulSet', `quorate-${ordinal}`);
    this.#pods.set(ordinal, pod);
    if (!isDnsLate) this.publishNames();
    return pod;
  }

  /** Starts the pod template of a workload. Secrets are the folders of that name in `certificates`. */
  run(kind: string, podName: string): Sandbox {
    const { containers, volumes } = this.#podSpec(kind);
    const [{ command, args = [], env: variables, volumeMounts }] = containers;
    const env: Record<string, string> = {};
    const expand = (text: string) => text.replace(/\$\((\w+)\)/g, (all, name) => env[name] ?? all);
    for (const { name, value, valueFrom } of variables) {
      if (value === undefined) assert.equal(valueFrom?.fieldRef.fieldPath, 'metadata.name');
      env[name] = expand(value ?? podName);
    }
    const mounts = volumeMounts.map(({ name, mountPath: target }) => {
      const { configMap, secret } = volumes.find((each) => each.name === name) ?? {};
      if (secret) return { source: join(scratch, 'certificates', secret.secretName), target };
      return { source: volume(configMap?.name ?? `${name}-${podName}`), target };
    });
    return new Sandbox({ command: [...command, ...args].map(expand), env, mounts });
  }

  async passes(ordinal: number, probe: Probe): Promise<boolean> {
    const [container] = this.#podSpec('StatefulSet').containers;
    const { path, port, scheme } = container[probe].httpGet;
    const number = container.ports.find(({ name }) => name === port)?.containerPort;
    const url = `${scheme}://${this.pod(ordinal).address}:${number}${path}`;
    return (await execute(scratch, ['curl', '--http1.1', '-fskm3', url])).code === 0;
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
