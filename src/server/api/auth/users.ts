import { isDeepStrictEqual } from 'node:util';
import { QuorateError } from '../../../base/quorate-error.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import type { Caller } from '../../../model/request.ts';
import type { Proof } from '../../../tls/proof.ts';
import { hashOf } from '../../../tls/secret.ts';
import type { User } from '../../config/users-file.ts';

/** One version of the users file, indexed by credentials. */
export class Users {
  readonly #cluster: string;
  readonly #byName: ReadonlyMap<string, User>;
  readonly #byHash: ReadonlyMap<string, User>;
  /** Caches valid `Authorization` headers only, so that guesses cannot fill the cache. */
  readonly #byHeader = new RecentMap<User>(1_000);

  constructor(users: readonly User[], cluster: string) {
    this.#cluster = cluster;
    this.#byName = new Map(users.map((user) => [user.name, user]));
    this.#byHash = new Map(
      users.flatMap((user) => (user.secretHash === undefined ? [] : [[user.secretHash, user]])),
    );
  }

  /** Comma-separated names of the users that differ from an earlier version of the file. */
  changesSince(before: Users): Record<'added' | 'removed' | 'changed', string> {
    const differs = (user: User) => !isDeepStrictEqual(user, before.#byName.get(user.name));
    const isKnown = ({ name }: User) => before.#byName.has(name);
    const all = [...this.#byName.values()];
    const names = (users: readonly User[]) => users.map(({ name }) => name).join();
    return {
      added: names(all.filter((user) => !isKnown(user))),
      removed: names([...before.#byName.values()].filter(({ name }) => !this.#byName.has(name))),
      changed: names(all.filter((user) => isKnown(user) && differs(user))),
    };
  }

  /**
   * Authenticates a caller. An API token takes precedence over a client certificate.
   *
   * @param proofOf looks up a connection's certificate verification result by `address:port`.
   * @throws QuorateError UNAUTHENTICATED
   */
  find({ authorization, peer }: Caller, proofOf: (peer: string) => Proof | undefined): User {
    if (authorization === undefined) return this.#findByCertificate(proofOf(peer));
    const known = this.#byHeader.get(authorization) ?? this.#findByToken(authorization);
    if (known === undefined) throw unauthenticated('invalid API token (secret)');
    this.#byHeader.set(authorization, known);
    return known;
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

  #findByCertificate(proof: Proof | undefined): User {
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
    if (proof.isOld) {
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
