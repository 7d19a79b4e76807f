/** Runs a pod spec in a sandbox. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execute } from '../../support/cli/installation.ts';
import type { PodSpec, Probe } from './chart.ts';
import { hostsFile, Sandbox, scratch, volume } from './sandbox.ts';

export function writeConfigMap(name: string, data: Readonly<Record<string, string>>): void {
  rmSync(volume(name), { recursive: true });
  for (const [file, text] of Object.entries(data)) writeFileSync(join(volume(name), file), text);
}

/** Starts a pod. Secrets are the folders of that name in `certificates`. */
export function runPod(
  { containers, volumes }: PodSpec,
  podName: string,
  hosts = hostsFile,
): Sandbox {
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
  return new Sandbox({ command: [...command, ...args].map(expand), env, hosts, mounts });
}

export async function passesProbe(
  spec: PodSpec,
  { address }: Sandbox,
  probe: Probe,
): Promise<boolean> {
  const [container] = spec.containers;
  const { path, port, scheme } = container[probe].httpGet;
  const number = container.ports.find(({ name }) => name === port)?.containerPort;
  const url = `${scheme}://${address}:${number}${path}`;
  return (await execute(scratch, ['curl', '--http1.1', '-fskm3', url])).code === 0;
}
