import { QuorateError } from '../../../base/quorate-error.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import { Revocations } from '../../../config/revocations.ts';
import type { User } from '../../../config/users-file.ts';
import type { Proof, VerifiedCertificate } from '../../../model/proof.ts';
import { hasExpired } from '../../../tls/proof.ts';
import { hashOf } from '../../../tls/secret.ts';
import { digestOfUsers, isSameUser } from './users-digest.ts';

/** The credentials of a call. */
export interface CallerCredentials {
  /** The caller's `address:port`. */
  readonly peer?: string;
  readonly authorization?: string | undefined;
  /** The connection's certificate; omitted if the call has an API token. */
  readonly proof?: Proof | undefined;
}

/** The users file as it is now. */
export interface UsersView {
  readonly current: Users;
  /** Whether the file has changed but cannot be loaded. */
  readonly isStale?: boolean;
}

/** One version of the users file, indexed by credentials. */
export class Users {
  readonly revocations: Revocations;
  readonly digest: string;
  readonly #cluster: string;
  readonly #byName: ReadonlyMap<string, User>;
  readonly #byHash: ReadonlyMap<string, User>;
  /** Caches valid `Authorization` headers only, so that guesses cannot fill the cache. */
  readonly #byHeader = new RecentMap<User>(1_000);

  constructor(users: readonly User[], cluster: string, revocations = new Revocations()) {
    this.revocations = revocations;
    this.digest = digestOfUsers(users, revocations.lines);
    this.#cluster = cluster;
    this.#byName = new Map(users.map((user) => [user.name, user]));
    this.#byHash = new Map(
      users.flatMap((user) => (user.secretHash === undefined ? [] : [[user.secretHash, user]])),
    );
  }

  /** Comma-separated names of the users and revocations that differ from an earlier version of the file. */
  changesSince(before: Users): Record<string, string> {
    const differs = (user: User) => !isSameUser(user, before.#byName.get(user.name) ?? user);
    const isKnown = ({ name }: User) => before.#byName.has(name);
    const all = [...this.#byName.values()];
    const names = (users: readonly User[]) => users.map(({ name }) => name).join();
    return {
      added: names(all.filter((user) => !isKnown(user))),
      removed: names([...before.#byName.values()].filter(({ name }) => !this.#byName.has(name))),
      changed: names(all.filter(differs)),
      revoked: this.revocations.holdersBeyond(before.revocations).join(),
      reinstated: before.revocations.holdersBeyond(this.revocations).join(),
    };
  }

  /**
   * Authenticates a caller. An API token takes precedence over a client certificate.
   *
   * @throws QuorateError UNAUTHENTICATED
   */
  find({ authorization, proof }: CallerCredentials, nowMs: number): User {
    if (authorization === undefined) return this.#findByCertificate(proof, nowMs);
    const known = this.#byHeader.get(authorization) ?? this.#findByToken(authorization);
    if (known === undefined) throw unauthenticated('invalid API token (secret)');
    this.#byHeader.set(authorization, known);
    return known;
  }

  /** Whether a certificate gives access, or would if it had not expired. */
  recognizes(certificate: VerifiedCertificate): boolean {
    const { kind, name, cluster } = certificate.name;
    const isUser = kind === 'user' && cluster === this.#cluster && this.#byName.has(name);
    return isUser && !this.revocations.includes(certificate);
  }

  #findByToken(authorization: string): User | undefined {
    const [, scheme = '', credentials = ''] = /^(\w+) +(.*)$/.exec(authorization) ?? [];
    if (scheme.toLowerCase() === 'bearer') return this.#byHash.get(hashOf(credentials));
    // Basic authentication, used by browsers: the name must match the token's user.
    const [name, ...rest] = Buffer.from(credentials, 'base64').toString().split(':');
    // `echo user:token | base64` encodes a trailing newline.
    const user = this.#byHash.get(hashOf(rest.join(':').replace(/\r?\n$/, '')));
    return scheme.toLowerCase() === 'basic' && user?.name === name ? user : undefined;
  }

  #findByCertificate(proof: Proof | undefined, nowMs: number): User {
    if (proof?.name === undefined) {
      throw unauthenticated(
        'authentication required: provide an API token (secret) or a user certificate',
      );
    }
    const { kind, name, cluster } = proof.name;
    if (kind !== 'user')
      throw unauthenticated(`the certificate identifies node ${name}, not a user`);
    if (cluster !== this.#cluster) {
      throw unauthenticated(
        `the certificate is for cluster ${cluster}, and this is ${this.#cluster}`,
      );
    }
    if (this.revocations.includes(proof))
      throw unauthenticated(`the certificate of ${name} has been revoked`);
    if (hasExpired(proof, nowMs)) {
      throw unauthenticated(
        `the certificate of ${name} has expired: renew it with quorate certificates`,
      );
    }
    const user = this.#byName.get(name);
    if (user === undefined)
      throw unauthenticated(`${name} is not in the users file: run quorate user add ${name}`);
    return user;
  }
}

function unauthenticated(message: string): QuorateError {
  return new QuorateError('UNAUTHENTICATED', { mayHaveApplied: false }, message);
}
