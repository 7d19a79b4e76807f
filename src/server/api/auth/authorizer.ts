import { QuorateError } from '../../../base/quorate-error.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { ListPart, ListQuery, WatchEvents, WatchQuery } from '../../../model/range-request.ts';
import type { CallContext, Caller, KeyRequest } from '../../../model/request.ts';
import type { Proof } from '../../../tls/proof.ts';
import { methods } from '../../../wire/methods.ts';
import type { User } from '../../config/users-file.ts';
import type { Handlers, StreamContext, StreamHandler } from '../request/engine.ts';
import type { Audit } from './audit.ts';
import { mayUse, missing, readableParts, requireKey } from './permissions.ts';
import type { Users } from './users.ts';

/**
 * Decides who may do what. It stands in front of the handlers, through which every call passes, whatever
 * protocol it came by: so there is one check for all, and a new way in cannot go around it. A call of which
 * nobody says who makes it is refused.
 *
 * Users are looked up anew for each call and for each message of a stream. Whoever is taken out of the file
 * loses the streams that are open.
 */
export interface AuthorizerComponents {
  /** The users as the file has them now; without them, everybody may do everything. */
  readonly users: { readonly current: Users } | undefined;
  readonly audit: Audit;
  /** What the certificate of a connection proves, by its `address:port`. */
  readonly proofOf: (peer: string) => Proof | undefined;
}

type Name = keyof Handlers;
type AnyHandler = (request: never, context: StreamContext) => unknown;

export class Authorizer {
  readonly #components: AuthorizerComponents;

  constructor(components: AuthorizerComponents) {
    this.#components = components;
  }

  /** The user who calls; `undefined` where everybody may do everything. @throws QuorateError */
  #userOf(caller: (() => Caller) | undefined): User | undefined {
    const { users, proofOf } = this.#components;
    if (users === undefined) return undefined;
    const shown = caller?.();
    if (shown === undefined) throw new QuorateError('UNAUTHENTICATED', { mayHaveApplied: false });
    return users.current.find(shown, proofOf);
  }

  /** Refuses those whom nobody knows. @param method what they want, for the log. @throws QuorateError */
  requireUser(method: string, context: Pick<CallContext, 'caller'>): User | undefined {
    return this.#admit(method, context, () => undefined);
  }

  /** Handlers that do the same for those who may. */
  guarded(handlers: Handlers): Handlers {
    const isOpen = this.#components.users === undefined;
    const guarded = Object.entries(handlers).map(([name, handler]) => {
      const isFree = isOpen && methods[name as Name].verb !== 'admin';
      return [name, isFree ? handler : this.#guardedOne(name as Name, handler as AnyHandler)];
    });
    const all = Object.fromEntries(guarded) as Handlers;
    if (isOpen) return all;
    return { ...all, list: this.#list(handlers.list), watch: this.#watch(handlers.watch) };
  }

  #guardedOne(name: Name, handle: AnyHandler): AnyHandler {
    const { verb } = methods[name];
    return (request, context) => {
      const user = this.#admit(nameOf(name), context, (known) => {
        if (verb === 'read' || verb === 'write') requireRequest(known, request);
        else if (verb === 'admin' && !known.isAdmin) throw missing(known, verb);
      });
      if (verb === 'admin') this.#components.audit.done(auditedCall(nameOf(name), context, user));
      return handle(request, context);
    };
  }

  /** Finds the user and has them checked; refusals are on record. @throws QuorateError */
  #admit(
    method: string,
    context: Pick<CallContext, 'caller'>,
    check: (user: User) => void,
  ): User | undefined {
    let user: User | undefined;
    try {
      user = this.#userOf(context.caller);
      if (user !== undefined) check(user);
      return user;
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      this.#components.audit.refused(auditedCall(method, context, user), error.code);
      throw error;
    }
  }

  /** Lists what the user may read, as if there were nothing else. */
  #list(handle: StreamHandler<ListQuery, ListPart>): StreamHandler<ListQuery, ListPart> {
    return (query, context) => {
      const parts = this.#partsFor('list', query.range, context);
      return this.#listed(handle, query, query.isReverse ? [...parts].reverse() : parts, context);
    };
  }

  async *#listed(
    handle: StreamHandler<ListQuery, ListPart>,
    query: ListQuery,
    parts: readonly KeyRange[],
    context: StreamContext,
  ): AsyncIterable<ListPart> {
    let { limit } = query;
    for (const range of parts) {
      for await (const part of handle({ ...query, range, limit }, context)) {
        if (limit !== undefined) limit -= part.entries.length;
        yield { ...part, entries: part.entries.filter(this.#isSeenBy(context)) };
      }
      if (limit === 0) return;
    }
  }

  /** Tells of the changes that the user may read. */
  #watch(handle: StreamHandler<WatchQuery, WatchEvents>): StreamHandler<WatchQuery, WatchEvents> {
    return (query, context) => {
      this.#partsFor('watch', query.range, context);
      return this.#watched(handle(query, context), context);
    };
  }

  async *#watched(
    told: Iterable<WatchEvents> | AsyncIterable<WatchEvents>,
    context: StreamContext,
  ): AsyncIterable<WatchEvents> {
    for await (const news of told) {
      yield { ...news, changes: news.changes.filter(this.#isSeenBy(context)) };
    }
  }

  /** Tells the keys that somebody may read at this moment. @throws QuorateError */
  readonly #isSeenBy = ({ caller }: StreamContext) => {
    const user = this.#userOf(caller);
    return ({ key }: { readonly key: Uint8Array }) =>
      user === undefined || mayUse(user, 'read', key);
  };

  #partsFor(name: Name, range: KeyRange, context: StreamContext): readonly KeyRange[] {
    let parts: readonly KeyRange[] = [range];
    this.#admit(nameOf(name), context, (user) => {
      parts = readableParts(user, range);
      if (parts.length === 0) throw missing(user, 'read', range.start);
    });
    return parts;
  }
}

/** @throws QuorateError PERMISSION_DENIED */
function requireRequest(user: User, request: KeyRequest): void {
  const { kind, key } = request;
  if (kind !== 'get') requireKey(user, 'write', key);
  // Such a write tells what is there.
  if (kind === 'get' || 'change' in request) requireKey(user, 'read', key);
}

function nameOf(name: Name): string {
  return methods[name].path.replace(/.*\//, '');
}

function auditedCall(
  method: string,
  { caller }: Pick<CallContext, 'caller'>,
  user: User | undefined,
) {
  return { user: user?.name, peer: caller?.().peer, method };
}
