import { isDeepStrictEqual } from 'node:util';
import { QuorateError } from '../../../base/quorate-error.ts';
import { RecentMap } from '../../../base/recent-map.ts';
import type { Caller } from '../../../model/request.ts';
import type { Proof } from '../../../tls/proof.ts';
import { hashOf } from '../../../tls/secret.ts';
import type { User } from '../../config/users-file.ts';

/** The users of one version of the users file, found by what they show. */
export class Users {
  readonly #cluster: string;
  readonly #byName: ReadonlyMap<string, User>;
  readonly #byHash: ReadonlyMap<string, User>;
  /** Those who were found by a header. Wrong ones are not kept: guesses would fill the memory. */
  readonly #byHeader = new RecentMap<User>(1_000);

  constructor(users: readonly User[], cluster: string) {
    this.#cluster = cluster;
    this.#byName = new Map(users.map((user) => [user.name, user]));
    this.#byHash = new Map(
      users.flatMap((user) => (user.secretHash === undefined ? [] : [[user.secretHash, user]])),
    );
  }

  /** How this version of the file differs from an earlier one, by the names of the users. */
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
   * Finds the user who calls. A secret counts before a certificate.
   *
   * @param proofOf what the certificate of a connection proves, by its `address:port`.
   * @throws QuorateError UNAUTHENTICATED
   */
  find({ authorization, peer }: Caller, proofOf: (peer: string) => Proof | undefined): User {
    if (authorization === undefined) return this.#certified(proofOf(peer));
    const known = this.#byHeader.get(authorization) ?? this.#withSecret(authorization);
    if (known === undefined) throw unknown('no user has this secret');
    this.#byHeader.set(authorization, known);
    return known;
  }

  #withSecret(authorization: string): User | undefined {
    const [, scheme = '', credentials = ''] = /^(\w+) +(.*)$/.exec(authorization) ?? [];
    if (scheme.toLowerCase() === 'bearer') return this.#byHash.get(hashOf(credentials));
    // Browsers ask for a name too.
    const [name, ...rest] = Buffer.from(credentials, 'base64').toString().split(':');
    const user = this.#byHash.get(hashOf(rest.join(':')));
    return scheme.toLowerCase() === 'basic' && user?.name === name ? user : undefined;
  }

  #certified(proof: Proof | undefined): User {
    if (proof?.name === undefined) {
      throw unknown('say who you are, with a secret or with the certificate of a user');
    }
    const { kind, name, cluster } = proof.name;
    if (kind !== 'user')
      throw unknown(`the certificate is that of the node ${name}, not of a user`);
    if (cluster !== this.#cluster) {
      throw unknown(`the certificate is for cluster ${cluster}, and this is ${this.#cluster}`);
    }
    if (proof.isOld) {
      throw unknown(`the certificate of ${name} has run out: quorate certificates makes a new one`);
    }
    const user = this.#byName.get(name);
    if (user === undefined)
      throw unknown(`the users file has no ${name}: quorate user add ${name}`);
    return user;
  }
}

function unknown(why: string): QuorateError {
  return new QuorateError('UNAUTHENTICATED', { mayHaveApplied: false }, why);
}
