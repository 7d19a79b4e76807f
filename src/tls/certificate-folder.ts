import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { QuorateError } from '../base/quorate-error.ts';
import type { CertificateName } from '../model/certificate-name.ts';
import type { NodeAddress } from '../model/node-address.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Random } from '../runtime/random.ts';
import { replaceFile } from '../runtime/replace-file.ts';
import { readTextFile } from '../runtime/text-file.ts';
import {
  clusterOf,
  type Issued,
  issueAuthority,
  issueCertificate,
  type Validity,
} from './issue.ts';
import { daysLeft, isVouchedFor, parseIdentity } from './tls-identity.ts';

/**
 * A folder with all certificates of a cluster:
 *
 *     authority.key       whoever has it can make any certificate: it belongs on no node
 *     authority.crt       for clients without a certificate of their own
 *     nodes/replica0.pem  all that a node needs, in one file
 *     users/ada.pem       all that a user needs
 */
export interface HeldCertificate {
  readonly name: string;
  readonly kind: 'authority' | CertificateName['kind'];
  readonly path: string;
  readonly daysLeft: number;
  /** Whether it was made just now. */
  readonly isNew: boolean;
}

const dayMs = 86_400_000;
const authorityDays = 3_650;
/** Browsers refuse more than 825 days. */
const certificateDays = 365;
/** Nodes warn 30 days before the end; by then a monthly run has renewed it. */
const renewedAtDays = 60;
/** Clocks differ, and a certificate may be used at once. */
const earlyMs = 3_600_000;

export class CertificateFolder {
  readonly #components: { readonly clock: Clock; readonly random: Random };
  readonly #path: string;
  readonly #cluster: string;

  constructor(
    components: { readonly clock: Clock; readonly random: Random },
    path: string,
    cluster: string,
  ) {
    this.#components = components;
    this.#path = path;
    this.#cluster = cluster;
  }

  /**
   * Makes what is missing, and renews what ends soon.
   *
   * @param users those to add; the ones that are there are looked after too.
   * @throws QuorateError CONFIGURATION if a file cannot be read or written.
   */
  complete(nodes: readonly NodeAddress[], users: readonly string[]): readonly HeldCertificate[] {
    const { authority, isNew } = this.#authority();
    const all = new Set([...this.#users(), ...users]);
    return [
      this.#held('authority', this.#cluster, authority.certificate, isNew),
      ...nodes.map(({ name, host }) => this.#renewed(authority, 'node', name, [host])),
      ...[...all].map((name) => this.#renewed(authority, 'user', name, [])),
    ];
  }

  /**
   * Keeps the certificates of one cluster from becoming those of another, whose nodes refuse all users.
   *
   * @throws QuorateError CONFIGURATION
   */
  requireCluster(): void {
    const path = this.pathOf('authority', '');
    if (!existsSync(path)) return;
    const [authority] = parseIdentity(readTextFile(path), path).authorities;
    const cluster = authority && clusterOf(authority);
    if (cluster === undefined || cluster === this.#cluster) return;
    const message = `${this.#path} has the certificates of cluster ${cluster}: add --cluster-name ${cluster}, or name another --directory`;
    throw new QuorateError('CONFIGURATION', { path, cluster }, message);
  }

  /** Where a certificate is. */
  pathOf(kind: HeldCertificate['kind'], name: string): string {
    return join(this.#path, kind === 'authority' ? 'authority.crt' : `${kind}s/${name}.pem`);
  }

  #authority(): { readonly authority: Issued; readonly isNew: boolean } {
    const certificatePath = this.pathOf('authority', '');
    const keyPath = join(this.#path, 'authority.key');
    if (existsSync(certificatePath)) {
      const certificate = readTextFile(certificatePath);
      const authority = {
        certificate,
        // Only new certificates need it, and it may be kept elsewhere.
        get key() {
          const key = readTextFile(keyPath);
          if (new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key))) return key;
          const message = `${keyPath} does not belong to ${certificatePath}: put the key there that was made with it`;
          throw new QuorateError('CONFIGURATION', { path: keyPath }, message);
        },
      };
      return { authority, isNew: false };
    }
    const { random } = this.#components;
    const authority = issueAuthority(random, this.#cluster, this.#validFor(authorityDays));
    replaceFile(keyPath, authority.key, secretMode);
    replaceFile(certificatePath, authority.certificate, 0o644);
    return { authority, isNew: true };
  }

  #users(): readonly string[] {
    const folder = join(this.#path, 'users');
    if (!existsSync(folder)) return [];
    return readdirSync(folder).flatMap((file) => /^(.+)\.pem$/.exec(file)?.[1] ?? []);
  }

  #renewed(
    authority: Issued,
    kind: CertificateName['kind'],
    name: string,
    hosts: readonly string[],
  ): HeldCertificate {
    const path = this.pathOf(kind, name);
    const kept = existsSync(path) ? this.#kept(path, authority, hosts) : undefined;
    if (kept !== undefined) return this.#held(kind, name, kept, false);
    const fullName = { cluster: this.#cluster, kind, name };
    const validity = this.#validFor(certificateDays);
    const issued = issueCertificate(this.#components.random, authority, fullName, hosts, validity);
    replaceFile(path, issued.key + issued.certificate + authority.certificate, secretMode);
    return this.#held(kind, name, issued.certificate, true);
  }

  /** The certificate in a file, unless it has to be made anew. */
  #kept(path: string, authority: Issued, hosts: readonly string[]): string | undefined {
    const { own } = parseIdentity(readTextFile(path), path);
    if (own === undefined || own.name?.cluster !== this.#cluster) return undefined;
    const { certificate } = own;
    const isForAll = hosts.every((host) => {
      return isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host);
    });
    const isOurs = isVouchedFor(parseIdentity(authority.certificate, path), certificate);
    const isFresh = this.#daysLeft(certificate) >= renewedAtDays;
    return isForAll && isOurs && isFresh ? certificate.toString() : undefined;
  }

  #held(
    kind: HeldCertificate['kind'],
    name: string,
    certificate: string,
    isNew: boolean,
  ): HeldCertificate {
    const left = this.#daysLeft(new X509Certificate(certificate));
    return { kind, name, path: this.pathOf(kind, name), daysLeft: left, isNew };
  }

  #daysLeft(certificate: X509Certificate): number {
    return daysLeft(certificate, this.#components.clock.realtimeMs());
  }

  #validFor(days: number): Validity {
    const nowMs = this.#components.clock.realtimeMs();
    return { fromMs: nowMs - earlyMs, untilMs: nowMs + days * dayMs };
  }
}

/** Keys are for their owner alone. */
const secretMode = 0o600;
