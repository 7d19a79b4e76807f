/**
 * Stands in for the scheduler, the kubelet and cluster DNS: runs the pods that the API server lists
 * as real nodes in sandboxes, and reports the results of their readiness probes.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PodSpec } from './chart.ts';
import type { ControlPlane } from './control-plane.ts';
import { passesProbe, runPod } from './pod.ts';
import { type Sandbox, scratch } from './sandbox.ts';

export const namespace = 'store';
const podsPath = `/api/v1/namespaces/${namespace}/pods`;
const podDomain = `quorate-peers.${namespace}.svc.cluster.local`;
const syncEveryMs = 500;

interface Pod {
  readonly metadata: { name: string; deletionTimestamp?: string };
  readonly spec: PodSpec & { nodeName?: string };
}

interface RunningPod {
  readonly sandbox: Sandbox;
  readonly startedAtMs: number;
  isReady: boolean;
}

export class Kubelet {
  /** Whether a pod can run. Otherwise it is killed or stays pending. */
  canRun: (name: string, container: PodSpec['containers'][0]) => boolean = () => true;
  /** How long the DNS cache of one pod hides the new address of another. */
  dnsDelayMs: (name: string) => number = () => 0;
  /** The names of the pods that were deleted, in order. */
  readonly deleted: string[] = [];
  readonly #plane: ControlPlane;
  readonly #running = new Map<string, RunningPod>();
  #loop: Promise<void> | undefined;
  #isStopped = false;

  constructor(plane: ControlPlane) {
    this.#plane = plane;
  }

  start(): void {
    this.#loop = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    try {
      await this.#loop;
    } finally {
      for (const { sandbox } of this.#running.values()) sandbox.kill();
    }
  }

  /** The addresses that the Service would route to. */
  get endpoints(): readonly string[] {
    const ready = [...this.#running.values()].filter(({ isReady }) => isReady);
    return ready.map(({ sandbox }) => sandbox.address);
  }

  get logs(): string {
    return [...this.#running.values()].map(({ sandbox }) => sandbox.log).join('\n');
  }

  async #run(): Promise<void> {
    for (; !this.#isStopped; await sleep(syncEveryMs)) {
      const { items }: { items: Pod[] } = JSON.parse(await this.#plane.request(podsPath));
      for (const { metadata } of items) this.#publishNames(metadata.name);
      await Promise.all(items.map((pod) => this.#sync(pod)));
    }
  }

  async #sync({ metadata: { name, deletionTimestamp }, spec }: Pod): Promise<void> {
    const running = this.#running.get(name);
    if (deletionTimestamp !== undefined) return this.#delete(name);
    if (spec.nodeName === undefined) {
      // The API server deletes an unbound pod without waiting for its kubelet.
      const binding = { metadata: { name }, target: { name: 'machine' } };
      await this.#plane.request(`${podsPath}/${name}/binding`, binding);
    } else if (!this.canRun(name, spec.containers[0])) {
      if (running === undefined) return;
      await this.#report(name, running, false);
      this.#running.delete(name);
      running.sandbox.kill();
    } else if (running === undefined) {
      const sandbox = runPod(spec, name, hostsFileOf(name));
      this.#running.set(name, { sandbox, startedAtMs: performance.now(), isReady: false });
    } else {
      await this.#report(name, running, await passesProbe(spec, running.sandbox, 'readinessProbe'));
    }
  }

  async #report(name: string, running: RunningPod, isReady: boolean): Promise<void> {
    if (running.isReady === isReady) return;
    running.isReady = isReady;
    const lastTransitionTime = new Date().toISOString();
    const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime }];
    const status = { phase: 'Running', conditions };
    await this.#plane.request(`${podsPath}/${name}/status`, { status }, 'PATCH');
  }

  async #delete(name: string): Promise<void> {
    const running = this.#running.get(name);
    this.#running.delete(name);
    this.deleted.push(name);
    // A short preStop hook, for requests that were routed before the endpoint was removed.
    await sleep(syncEveryMs);
    await running?.sandbox.terminate();
    await this.#plane.request(`${podsPath}/${name}`, { gracePeriodSeconds: 0 }, 'DELETE');
  }

  #publishNames(viewer: string): void {
    const visibleUntilMs = performance.now() - this.dnsDelayMs(viewer);
    const lines = [...this.#running]
      .filter(([name, { startedAtMs }]) => name === viewer || startedAtMs <= visibleUntilMs)
      .map(([name, { sandbox }]) => `${sandbox.address} ${name}.${podDomain}\n`);
    writeFileSync(hostsFileOf(viewer), lines.join(''));
  }
}

function hostsFileOf(pod: string): string {
  return join(scratch, `hosts-${pod}`);
}
