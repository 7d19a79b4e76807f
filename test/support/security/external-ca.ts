import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { skipWithoutTool } from '../requirements.ts';

const { stdout: version } = spawnSync('openssl', ['version'], { encoding: 'utf8' });
const major = Number(/^OpenSSL (\d+)/.exec(version)?.[1]);

/** Neither OpenSSL 1 nor LibreSSL, which macOS ships as `openssl`, has `req -CA`. */
export const skipWithoutOpenssl = skipWithoutTool('OpenSSL 3 or later', major >= 3);

/** A company CA built with openssl: an RSA root `root`, and an intermediate `issuing`. */
export class ExternalCa {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
    writeFileSync(this.path('empty.cnf'), '');
    this.#create('root', caExtensions, ['-days', '3000', '-newkey', 'rsa:2048']);
    this.intermediate('issuing', 1_000);
  }

  path(file: string): string {
    return join(this.#folder, file);
  }

  intermediate(name: string, days: number): void {
    this.#create(name, caExtensions, [...signedBy('root', days), ...ellipticKey]);
  }

  /** Issues a certificate with its intermediate, in separate files as cert-manager delivers them. */
  issue(
    name: string,
    altNames: string,
    { usages = 'serverAuth,clientAuth', issuer = 'issuing', days = 1, isRsa = false } = {},
  ) {
    const extensions = [`subjectAltName=${altNames}`, `extendedKeyUsage=${usages}`];
    this.#create(name, extensions, [
      ...signedBy(issuer, days),
      ...(isRsa ? ['-newkey', 'rsa:2048'] : ellipticKey),
    ]);
    const certificate = this.concatenate(`${name}.chain`, `${name}.crt`, `${issuer}.crt`);
    return { certificate, tlsKey: this.path(`${name}.key`), tlsCa: this.path('root.crt') };
  }

  concatenate(target: string, ...files: readonly string[]): string {
    writeFileSync(this.path(target), files.map((file) => readFileSync(this.path(file))).join(''));
    return this.path(target);
  }

  #create(name: string, extensions: readonly string[], more: readonly string[]): void {
    const base = `req -x509 -config empty.cnf -nodes -subj /O=Acme/CN=${name} -keyout ${name}.key -out ${name}.crt`;
    const args = [...base.split(' '), ...extensions.flatMap((each) => ['-addext', each]), ...more];
    execFileSync('openssl', args, { cwd: this.#folder, stdio: 'pipe' });
  }
}

const caExtensions = ['basicConstraints=critical,CA:true', 'keyUsage=critical,keyCertSign'];
const ellipticKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256'];

function signedBy(issuer: string, days: number): readonly string[] {
  return ['-CA', `${issuer}.crt`, '-CAkey', `${issuer}.key`, '-days', String(days)];
}
