/** Renders the chart, with types for the fields that the checks read. */
import { parseAllDocuments } from 'yaml';
import { checkout, outputOf } from '../../support/cli/installation.ts';

export const chart = 'deploy/helm/quorate';
export const openValues = ['insecure=true'];
export const secureValues = [
  'tls.secretName=nodes',
  'users.secretName=accounts',
  'backup.enabled=true,backup.claimName=exports,backup.secretName=users',
];
export const probes = ['startupProbe', 'livenessProbe', 'readinessProbe'] as const;
export type Probe = (typeof probes)[number];

interface Container
  extends Record<Probe, { httpGet: { path: string; port: string; scheme: string } }> {
  readonly image: string;
  readonly resources: { limits: { memory: string } };
  readonly command: string[];
  readonly args?: string[];
  readonly env: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  readonly ports: { name: string; containerPort: number }[];
  readonly volumeMounts: { name: string; mountPath: string }[];
}

export interface PodSpec {
  readonly affinity?: unknown;
  readonly topologySpreadConstraints?: Record<string, unknown>[];
  readonly containers: [Container];
  readonly volumes: {
    name: string;
    configMap?: { name: string };
    secret?: { secretName: string };
  }[];
}

export interface Manifest {
  readonly kind: string;
  readonly metadata: { name: string };
  readonly data?: Record<string, string>;
  readonly spec?: {
    template?: { metadata: { labels: Record<string, string> }; spec: PodSpec };
    jobTemplate?: Manifest;
    serviceName?: string;
    podManagementPolicy?: string;
    publishNotReadyAddresses?: boolean;
  };
}

export const setFlags = (values: readonly string[]): string[] =>
  values.map((value) => `--set=${value}`);

export async function render(values: readonly string[]): Promise<Manifest[]> {
  const text = await outputOf(checkout, [
    'helm',
    'template',
    'quorate',
    chart,
    ...setFlags(values),
  ]);
  // Kubernetes reads YAML 1.1, in which file modes are octal.
  return parseAllDocuments(text, { version: '1.1' }).map((document) => document.toJS());
}

export function podSpecOf(manifest: Manifest | undefined): PodSpec | undefined {
  return (manifest?.spec?.jobTemplate ?? manifest)?.spec?.template?.spec;
}
