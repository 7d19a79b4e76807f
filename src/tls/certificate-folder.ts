import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join, relative } from 'node:path';
import { QuorateError } from '../base/quorate-error.ts';
import type { CertificateName } from '../model/certificate-name.ts';
import type { NodeAddress } from '../model/node-address.ts';
import type { Clock } from '../runtime/clock.ts';
import { formatFileTime } from '../runtime/format-time.ts';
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
import { chainsToTrustedCa, daysLeft, parseIdentity } from './tls-identity.ts';

/** The status of one certificate in the folder. */
export interface CertificateStatus {
  readonly name: string;
  readonly kind: 'authority' | CertificateName['kind'];
  readonly path: string;
  readonly daysLeft: number;
  /** Whether this run issued it. */
  readonly isNew: boolean;
}

interface Components {
  readonly clock: Clock;
  readonly random: Random;
  readonly warn?: (message: string) => void;
}

const dayMs = 86_400_000;
const authorityDays = 3_650;
/** Browsers refuse more than 825 days. */
const certificateDays = 365;
/** Nodes warn 30 days before expiry; a monthly run renews the certificate before that. */
const renewedAtDays = 60;
/** Backdating lets a machine with a slow clock accept a new certificate immediately. */
const backdateMs = 3_600_000;

/**
 * Issues and renews the certificates of a cluster, stored in one directory:
 *
 *     authority.key       the CA key, which can issue any identity; keep it off the nodes
 *     authority.crt       the CA certificate, for clients without their own certificate
 *     nodes/replica0.pem  a node's key, certificate and CA certificate
 *     users/ada.pem       the same for a user
 *     replaced-TIME/      copies of replaced files that belonged to another CA or cluster
 */
export class CertificateFolder {
  readonly #components: Components;
  readonly #path: string;
  readonly #cluster: string;
  readonly #replacedPath: string;

  constructor(components: Components, path: string, cluster: string) {
    this.#components = components;
    this.#path = path;
    this.#cluster = cluster;
    const time = formatFileTime(components.clock.realtimeMs());
    this.#replacedPath = join(path, `replaced-${time}`);
  }

  /**
   * Issues missing certificates, and renews those that lack a name or are close to expiry.
   *
   * @param users the users to add. Existing users' certificates are renewed too.
   * @param isRevoked whether a file that is due for renewal is revoked. It is then kept, because a
   * renewal would restore access.
   * @throws QuorateError CONFIGURATION if a file cannot be read or written.
   */
  complete(
    nodes: readonly NodeAddress[],
    users: readonly string[],
    isRevoked: (path: string) => boolean = () => false,
  ): readonly CertificateStatus[] {
    const { authority, isNew } = this.#authority();
    const all = new Set([...this.namesOf('user'), ...users]);
    // The nodes of an external CA share a name of their operator's choice, if any.
    const isBuiltIn = clusterOf(new X509Certificate(authority.certificate)) !== undefined;
    const shared = isBuiltIn ? [serverNameOf(this.#cluster)] : [];
    return [
      this.#describe('authority', this.#cluster, authority.certificate, isNew),
      ...nodes.map(({ name, host }) =>
        this.#ensureValid(authority, 'node', name, [...hostsOf(host), ...shared], isRevoked),
      ),
      ...[...all].map((name) => this.#ensureValid(authority, 'user', name, [], isRevoked)),
    ];
  }

  /**
   * Rejects a directory that belongs to another cluster. Reissuing its certificates under a
   * different cluster name would make that cluster's nodes reject every user.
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

  pathOf(kind: CertificateStatus['kind'], name: string): string {
    return join(this.#path, kind === 'authority' ? 'authority.crt' : `${kind}s/${name}.pem`);
  }

  #authority(): { readonly authority: Issued; readonly isNew: boolean } {
    const certificatePath = this.pathOf('authority', '');
    const keyPath = join(this.#path, 'authority.key');
    if (existsSync(certificatePath)) {
      const certificate = readTextFile(certificatePath);
      const authority = {
        certificate,
        // Read lazily: only issuing needs the key, which may be stored elsewhere.
        get key() {
          const key = readTextFile(keyPath);
          if (new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key))) return key;
          const message = `${keyPath} does not belong to ${certificatePath}: restore the matching CA key`;
          throw new QuorateError('CONFIGURATION', { path: keyPath }, message);
        },
      };
      return { authority, isNew: false };
    }
    const { random, warn } = this.#components;
    const hasKey = existsSync(keyPath);
    if (hasKey) this.#keepCopy(keyPath);
    if (hasKey || this.namesOf('node').length > 0 || this.namesOf('user').length > 0) {
      warn?.(
        `${certificatePath} is missing, so a new CA is created, which existing nodes and clients do not trust. To return to the old CA, copy the contents of ${this.#replacedPath} into ${this.#path}, and put back the old authority.crt${hasKey ? '' : ' and authority.key'}`,
      );
    }
    const authority = issueAuthority(random, this.#cluster, this.#validFor(authorityDays));
    replaceFile(keyPath, authority.key, secretMode, warn);
    replaceFile(certificatePath, authority.certificate, 0o644, warn);
    return { authority, isNew: true };
  }

  /** The nodes or users that have a certificate file. */
  namesOf(kind: CertificateName['kind']): readonly string[] {
    const folder = join(this.#path, `${kind}s`);
    if (!existsSync(folder)) return [];
    return readdirSync(folder).flatMap((file) => /^(.+)\.pem$/.exec(file)?.[1] ?? []);
  }

  #ensureValid(
    authority: Issued,
    kind: CertificateName['kind'],
    name: string,
    hosts: readonly string[],
    isRevoked: (path: string) => boolean,
  ): CertificateStatus {
    const path = this.pathOf(kind, name);
    if (existsSync(path) && !this.namesOf(kind).includes(name)) {
      const message = `${path} is another ${kind}'s certificate, because this file system ignores case: choose another name`;
      throw new QuorateError('CONFIGURATION', { path }, message);
    }
    const existing = existsSync(path) ? this.#readOwn(path, authority) : undefined;
    if (existing !== undefined && this.#isReusable(existing, hosts))
      return this.#describe(kind, name, existing.toString(), false);
    if (existsSync(path) && isRevoked(path))
      return this.#describe(kind, name, readTextFile(path), false);
    const fullName = { cluster: this.#cluster, kind, name };
    const validity = this.#validFor(certificateDays);
    const { random, warn } = this.#components;
    const issued = issueCertificate(random, authority, fullName, hosts, validity);
    if (existing === undefined && existsSync(path)) {
      const copy = this.#keepCopy(path);
      warn?.(
        `${path} is from another CA or cluster and is reissued; the old file is kept as ${copy}`,
      );
    }
    replaceFile(path, issued.key + issued.certificate + authority.certificate, secretMode, warn);
    return this.#describe(kind, name, issued.certificate, true);
  }

  /** Saves a private copy of a file that this CA cannot issue again. Returns the copy's path. */
  #keepCopy(path: string): string {
    const copy = join(this.#replacedPath, relative(this.#path, path));
    try {
      replaceFile(copy, readFileSync(path), secretMode);
    } catch (error: unknown) {
      const message = `cannot back up ${path} (${(error as Error).message}): move it elsewhere, and repeat the command`;
      throw new QuorateError('CONFIGURATION', { path }, message);
    }
    return copy;
  }

  /** Returns the certificate in a file, if this CA issued it for this cluster. */
  #readOwn(path: string, authority: Issued): X509Certificate | undefined {
    const { own } = parseIdentity(readTextFile(path), path);
    if (own === undefined || own.name?.cluster !== this.#cluster) return undefined;
    const trusted = parseIdentity(authority.certificate, path);
    return chainsToTrustedCa(trusted, own.certificate) ? own.certificate : undefined;
  }

  #isReusable(certificate: X509Certificate, hosts: readonly string[]): boolean {
    // The subject is the node's name, which gRPC and browsers do not accept as a host name.
    const coversHosts = hosts.every((host) =>
      isIP(host) === 0
        ? certificate.checkHost(host, { subject: 'never' })
        : certificate.checkIP(host),
    );
    return coversHosts && this.#daysLeft(certificate) >= renewedAtDays;
  }

  #describe(
    kind: CertificateStatus['kind'],
    name: string,
    certificate: string,
    isNew: boolean,
  ): CertificateStatus {
    const left = this.#daysLeft(new X509Certificate(certificate));
    return { kind, name, path: this.pathOf(kind, name), daysLeft: left, isNew };
  }

  #daysLeft(certificate: X509Certificate): number {
    return daysLeft(certificate, this.#components.clock.realtimeMs());
  }

  #validFor(days: number): Validity {
    const nowMs = this.#components.clock.realtimeMs();
    return { fromMs: nowMs - backdateMs, untilMs: nowMs + days * dayMs };
  }
}

/** The names by which browsers and curl reach a node. */
function hostsOf(host: string): readonly string[] {
  if (host === 'localhost') return [host, '127.0.0.1', '::1'];
  return host === '127.0.0.1' || host === '::1' ? [host, 'localhost'] : [host];
}

/**
 * The DNS name that all node certificates of a cluster share, for clients that verify every node
 * against one name. It identifies no node: peers read only the URI. ICANN reserves `.internal`, and
 * the cluster's name is reduced to one valid label, because TLS libraries reject malformed names.
 */
function serverNameOf(cluster: string): string {
  const words = cluster.toLowerCase().match(/[a-z0-9]+/g) ?? ['quorate'];
  return `${words.join('-')}.quorate.internal`;
}

/** File mode for private keys. */
const secretMode = 0o600;
