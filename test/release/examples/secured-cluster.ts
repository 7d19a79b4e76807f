import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type CliProcess,
  freePorts,
  runCli,
  startNode,
  temporaryFolder,
} from '../../support/processes.ts';

/** The server name of the default cluster. It is also the name of a user with a certificate. */
export const serverName = 'quorate.quorate.internal';

/**
 * Three nodes with TLS and users, set up with the commands of docs/operate/security.md. Each has its own
 * loopback address, so that no host is in two certificates.
 */
export class SecuredCluster {
  readonly folder = temporaryFolder();
  readonly names: readonly string[] = ['replica0', 'replica1', 'replica2'];
  readonly #nodes = new Map<string, CliProcess>();
  #ports: readonly number[] = [];
  #token = '';

  async start(): Promise<void> {
    this.#ports = await freePorts(3);
    const replicasFile = this.path('replicas.txt');
    const lines = this.names.map((name) => `${name} ${this.address(name).replace(':', ' ')}\n`);
    writeFileSync(replicasFile, lines.join(''));
    writeFileSync(
      this.path('users.txt'),
      'role example read,write example/\nrole example read,write lock:example\n',
    );
    await this.run('certificates', serverName);
    await this.run('user', 'add', serverName, 'admin', '--certificate-only');
    this.#token = await this.run('user', 'add', 'ada', 'example');
    const started = this.names.map(async (name, index) => {
      const args = [`--certificate=certificates/nodes/${name}.pem`, '--users=users.txt'];
      const options = { name, port: this.#ports[index] ?? 0, replicasFile, args };
      this.#nodes.set(name, await startNode({ ...options, cwd: this.folder.path }));
    });
    await Promise.all(started);
    await this.run('status', '--wait', `--certificate=${this.withCertificate.QUORATE_CERTIFICATE}`);
  }

  /** The variables of a user who may access only the keys of the examples. */
  get withToken(): { readonly QUORATE_CERTIFICATE: string; readonly QUORATE_SECRET: string } {
    return {
      QUORATE_CERTIFICATE: this.path('certificates/authority.crt'),
      QUORATE_SECRET: this.#token,
    };
  }

  /** The variables of an admin. */
  get withCertificate(): { readonly QUORATE_CERTIFICATE: string } {
    return { QUORATE_CERTIFICATE: this.path(`certificates/users/${serverName}.pem`) };
  }

  get addresses(): readonly string[] {
    return this.names.map((name) => this.address(name));
  }

  address(name: string): string {
    const index = this.names.indexOf(name);
    return `127.0.0.${index + 2}:${this.#ports[index]}`;
  }

  path(file: string): string {
    return join(this.folder.path, file);
  }

  /** Runs a command in the cluster's folder, and returns its output. */
  async run(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await runCli(words, { cwd: this.folder.path });
    assert.equal(code, 0, stderr);
    return stdout.trim();
  }

  async kill(name: string): Promise<void> {
    await this.#nodes.get(name)?.kill();
  }

  async stop(): Promise<void> {
    await Promise.all(this.names.map((name) => this.kill(name)));
    this.folder.remove();
  }
}
