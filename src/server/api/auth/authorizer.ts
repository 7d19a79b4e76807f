import { timeoutMsDefault } from '../../../base/limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { AcquireResult } from '../../../model/lock-request.ts';
import type { ListPart, ListQuery, WatchEvents, WatchQuery } from '../../../model/range-request.ts';
import type { CallContext, Caller } from '../../../model/request.ts';
import type { Proof } from '../../../tls/proof.ts';
import { methods } from '../../../wire/methods.ts';
import type { User } from '../../config/users-file.ts';
import type { Handlers, StreamContext, StreamHandler } from '../request/engine.ts';
import type { Audit } from './audit.ts';
import { mayUse, permissionDenied, readableParts, requireKey } from './permissions.ts';
import { restrictWatch } from './restrict-watch.ts';
import type { Users } from './users.ts';

/** The authorizer's sources of identity, and its audit log. */
export interface AuthorizerComponents {
  /** The current users file. If `undefined`, every call is allowed. */
  readonly users: { readonly current: Users } | undefined;
  readonly audit: Audit;
  /** The certificate verification result of the connection from `address:port`. */
  readonly proofOf: (peer: string) => Proof | undefined;
}

type Name = keyof Handlers;
type AnyHandler = (request: never, context: StreamContext) => unknown;

/**
 * Authenticates and authorizes calls. It wraps the handlers that all protocols share, so a new
 * protocol cannot bypass the check. A call without caller information is denied.
 *
 * The user is looked up for every call, and again for each list page, watch event and lock grant,
 * so removing a user from the file also terminates those streams.
 */
export class Authorizer {
  readonly #components: AuthorizerComponents;

  constructor(components: AuthorizerComponents) {
    this.#components = components;
  }

  /** Returns `undefined` if authentication is disabled. @throws QuorateError UNAUTHENTICATED */
  #authenticate(caller: (() => Caller) | undefined): User | undefined {
    const { users, proofOf } = this.#components;
    if (users === undefined) return undefined;
    const credentials = caller?.();
    if (credentials === undefined)
      throw new QuorateError('UNAUTHENTICATED', { mayHaveApplied: false });
    return users.current.find(credentials, proofOf);
  }

  /** Authenticates the caller; `method` is for the audit log. @throws QuorateError */
  requireUser(method: string, context: Pick<CallContext, 'caller'>): User | undefined {
    return this.#authorize(method, context, () => undefined);
  }

  /** Wraps each handler in its permission check. */
  guarded(handlers: Handlers): Handlers {
    const isOpen = this.#components.users === undefined;
    const guarded = Object.entries(handlers).map(([name, handler]) => {
      // Admin calls are audited even when authentication is disabled.
      const isUnchecked = isOpen && methods[name as Name].verb !== 'admin';
      return [name, isUnchecked ? handler : this.#wrap(name as Name, handler as AnyHandler)];
    });
    const all = Object.fromEntries(guarded) as Handlers;
    if (isOpen) return all;
    return {
      ...all,
      list: this.#list(handlers.list),
      watch: this.#watch(handlers.watch),
      acquire: (query, context) =>
        this.#checkGrants(all.acquire(query, context), handlers.release, context),
    };
  }

  #wrap(name: Name, handle: AnyHandler): AnyHandler {
    const { verb } = methods[name];
    return (request, context) => {
      const user = this.#authorize(nameOf(name), context, (known) => {
        if (verb === 'read' || verb === 'write') requireRequest(known, request);
        else if (verb === 'admin' && !known.isAdmin) throw permissionDenied(known, verb);
      });
      if (verb === 'admin') this.#components.audit.done(auditedCall(nameOf(name), context, user));
      return handle(request, context);
    };
  }

  /** Authenticates the caller and runs `check`, auditing any denial. @throws QuorateError */
  #authorize(
    method: string,
    context: Pick<CallContext, 'caller'>,
    check: (user: User) => void,
  ): User | undefined {
    let user: User | undefined;
    try {
      user = this.#authenticate(context.caller);
      if (user !== undefined) check(user);
      return user;
    } catch (thrown: unknown) {
      const error = QuorateError.from(thrown);
      this.#components.audit.refused(auditedCall(method, context, user), error.code);
      throw error;
    }
  }

  /** Restricts a list to readable ranges, so that other keys do not count toward its limit. */
  #list(handle: StreamHandler<ListQuery, ListPart>): StreamHandler<ListQuery, ListPart> {
    return (query, context) => {
      const parts = this.#readableRanges('list', query.range, context);
      return this.#listRanges(
        handle,
        query,
        query.isReverse ? [...parts].reverse() : parts,
        context,
      );
    };
  }

  async *#listRanges(
    handle: StreamHandler<ListQuery, ListPart>,
    query: ListQuery,
    parts: readonly KeyRange[],
    context: StreamContext,
  ): AsyncIterable<ListPart> {
    let { limit } = query;
    for (const range of parts) {
      for await (const part of handle({ ...query, range, limit }, context)) {
        if (limit !== undefined) limit -= part.entries.length;
        const entries = part.entries.filter(this.#readableBy(context));
        // Coalesced lists share the encoding of an unchanged part.
        yield entries.length === part.entries.length ? part : { ...part, entries };
      }
      if (limit === 0) return;
    }
  }

  /** Restricts a watch to readable keys. */
  #watch(handle: StreamHandler<WatchQuery, WatchEvents>): StreamHandler<WatchQuery, WatchEvents> {
    return (query, context) =>
      restrictWatch(handle, query, context, () =>
        this.#readableRanges('watch', query.range, context),
      );
  }

  /** Releases a lease whose caller has lost its permission while waiting. */
  async *#checkGrants(
    results: Iterable<AcquireResult> | AsyncIterable<AcquireResult>,
    release: Handlers['release'],
    context: StreamContext,
  ): AsyncIterable<AcquireResult> {
    for await (const result of results) {
      const { lease } = result;
      try {
        if (lease !== undefined)
          this.#authorize('Acquire', context, (user) => requireRequest(user, lease));
      } catch (error: unknown) {
        await Promise.allSettled([lease && release(lease, { timeoutMs: timeoutMsDefault })]);
        throw error;
      }
      yield result;
    }
  }

  /** Returns a filter for the keys that the caller may currently read. @throws QuorateError */
  readonly #readableBy = ({ caller }: StreamContext) => {
    const user = this.#authenticate(caller);
    return ({ key }: { readonly key: Uint8Array }) =>
      user === undefined || mayUse(user, 'read', key);
  };

  #readableRanges(name: Name, range: KeyRange, context: StreamContext): readonly KeyRange[] {
    let parts: readonly KeyRange[] = [range];
    this.#authorize(nameOf(name), context, (user) => {
      parts = readableParts(user, range);
      if (parts.length === 0) throw permissionDenied(user, 'read', range.start);
    });
    return parts;
  }
}

/** @throws QuorateError PERMISSION_DENIED */
function requireRequest(
  user: User,
  request: { readonly kind?: string; readonly key: Uint8Array },
): void {
  const { kind, key } = request;
  if (kind !== 'get') requireKey(user, 'write', key);
  // Every write but a plain put or delete reveals something about the current value. `change`
  // marks a conditional write.
  const isBlindWrite = (kind === 'put' || kind === 'delete') && !('change' in request);
  if (!isBlindWrite) requireKey(user, 'read', key);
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
