/** A real etcd and kube-apiserver on loopback, with one namespace under the restricted policy. */
import { type ChildProcess, spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout, outputOf } from '../../support/cli/installation.ts';
import { temporaryFolder, until } from '../../support/processes.ts';
import { chart, setFlags } from './chart.ts';

const server = 'https://127.0.0.1:6443';
const apiServerFlags = [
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

/** The version of the Kubernetes programs on the PATH. */
export async function kubernetesVersion(): Promise<string> {
  return (await outputOf(checkout, ['kube-apiserver', '--version'])).replace('Kubernetes ', '');
}

export class ControlPlane {
  readonly #folder = temporaryFolder().path;
  readonly #token = randomUUID();
  readonly #ca = join(this.#folder, 'apiserver.crt');
  readonly #env = { KUBECONFIG: join(this.#folder, 'kubeconfig'), KUBECACHEDIR: this.#folder };
  readonly #namespace: string;
  readonly #servers: ChildProcess[] = [];

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  async start(): Promise<void> {
    this.#writeCredentials();
    const cwd = this.#folder;
    const apiServer = spawn('kube-apiserver', apiServerFlags, { cwd });
    this.#servers.push(apiServer, spawn('etcd', { cwd, stdio: 'ignore' }));
    let log = '';
    apiServer.stderr.on('data', (chunk) => {
      log = `${log}${chunk}`.slice(-2000);
    });
    const isReady = () => this.request('/readyz').then(Boolean, () => false);
    await until(() => log, isReady, 120_000);
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await this.request('/api/v1/namespaces', { metadata: { name: this.#namespace, labels } });
    await this.kubectl('create', 'serviceaccount', 'default');
  }

  startStatefulSetController(): void {
    const flags = ['--controllers=statefulset', '--leader-elect=false', '--secure-port=0'];
    const config = `--kubeconfig=${this.#env.KUBECONFIG}`;
    this.#servers.push(spawn('kube-controller-manager', [config, ...flags], { stdio: 'ignore' }));
  }

  stop(): void {
    for (const child of this.#servers) child.kill('SIGKILL');
  }

  /** Sends a GET, or with a body a POST by default. @throws Error unless it succeeds. */
  request(
    path: string,
    body?: object,
    method: 'POST' | 'PATCH' | 'DELETE' = 'POST',
  ): Promise<string> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const send = body
      ? ['-X', method, '-H', `content-type: ${type}`, '-d', JSON.stringify(body)]
      : [];
    const access = ['--cacert', this.#ca, '--oauth2-bearer', this.#token];
    return outputOf(checkout, [
      'curl',
      '-sS',
      '--fail-with-body',
      ...access,
      ...send,
      server + path,
    ]);
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return outputOf(checkout, ['kubectl', ...args], this.#env);
  }

  helm(...args: readonly string[]): Promise<string> {
    return outputOf(checkout, ['helm', ...args], this.#env);
  }

  /** Installs or upgrades the release `quorate`. */
  install(values: readonly string[], ...flags: readonly string[]): Promise<string> {
    return this.helm('upgrade', '--install', 'quorate', chart, ...setFlags(values), ...flags);
  }

  #writeCredentials(): void {
    const write = (name: string, text: string | Buffer) =>
      writeFileSync(join(this.#folder, name), text, { mode: 0o600 });
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    write('accounts.key', privateKey.export({ type: 'pkcs1', format: 'pem' }));
    write('tokens.csv', `${this.#token},admin,admin,system:masters\n`);
    const name = 'test';
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name, cluster: { server, 'certificate-authority': this.#ca } }],
      users: [{ name, user: { token: this.#token } }],
      contexts: [{ name, context: { cluster: name, user: name, namespace: this.#namespace } }],
      'current-context': name,
    };
    write('kubeconfig', JSON.stringify(config));
  }
}
