import type { QuorateError } from '../../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../../model/consistency-level.ts';
import type { CallContext } from '../../../model/request.ts';
import { methods } from '../../../wire/schema/methods.ts';
import type { Activity } from '../../protocol/activity.ts';
import type { DiskStats } from '../../protocol/disk-stats.ts';
import type { Retained } from './response-quota.ts';

/**
 * The API server's interface to the **engine**, the part of a node that executes requests and has no
 * sockets: one handler per public method, shared by all protocols, plus health and statistics. Requests
 * and responses are plain data with codecs in `wire/`, so connections can be served by other processes.
 */
export interface EngineService {
  readonly handlers: Handlers;
  readonly health: EngineHealth;
  /** Why some requests at a level cannot succeed through this node; `undefined` if all can. */
  unavailability(level: ConsistencyLevel): QuorateError | undefined;
  /** Why a load balancer should avoid this node, given its peers; `undefined` if it should not. */
  relativeUnavailability(level: ConsistencyLevel): QuorateError | undefined;
  /** Statistics that no handler exposes. */
  stats(): Promise<EngineStats>;
  /** Publishes this node's recent traffic to its peers and returns their latest reports. */
  exchangeActivity(recent: readonly Activity[]): readonly PeerActivity[];
  /** Subscribes to health changes. */
  onHealth(listener: (health: EngineHealth) => void): void;
}

export interface EngineHealth {
  /** Whether the node accepts requests. */
  readonly isReady: boolean;
  /** Whether membership is up to date; requests do not depend on it. */
  readonly isMembershipCurrent: boolean;
}

export interface PeerActivity {
  readonly node: string;
  /** Whether this node reaches the peer. */
  readonly isLive: boolean;
  readonly recent: readonly Activity[];
}

/** Counters are cumulative since startup. */
export interface EngineStats {
  readonly requestsInFlight: number;
  /** Active client watches. */
  readonly watches: number;
  /** Records that reads wrote back to replicas before responding. */
  readonly writeBacks: number;
  /** Records sent to stale replicas after a read. */
  readonly readRepairs: number;
  /** Keys that read repair could not send to a stale replica, or compare with a replica. */
  readonly droppedReadRepairs: Readonly<Record<'repair' | 'comparison', number>>;
  /** How often this node found that its own or another node's hints may be lost. */
  readonly lostBacklogs: number;
  readonly transactions: {
    /** Intents that this node's replica holds. */
    readonly intents: number;
    /** Attempts that this node's transactions gave up, to start again. */
    readonly restarts: number;
    /** Transactions that this node aborted or completed for their coordinator. */
    readonly recovered: number;
    /** The age of the oldest intent whose recovery has failed; 0 if there is none. */
    readonly blockedMs: number;
  };
  /** False while the disk is full. */
  readonly takesWrites: boolean;
  /** `undefined` with in-memory storage. */
  readonly disk: DiskStats | undefined;
}

type Methods = typeof methods;

export type UnaryHandler<Request, Response> = (
  request: Request,
  context: CallContext,
) => Promise<Response> | Response;

/** The context of a server-streaming call, which has no timeout. */
export interface StreamContext extends Pick<CallContext, 'onCancel' | 'caller' | 'execution'> {
  /** Called, possibly repeatedly, when an Acquire has to wait for a holder. */
  readonly onWait?: () => void;
  /** Charges the handler's current page to the response quota. @throws QuorateError OVERLOADED */
  readonly retain?: ((page: Retained) => void) | undefined;
}

export type StreamHandler<Request, Response> = (
  request: Request,
  context: StreamContext,
) => Iterable<Response> | AsyncIterable<Response>;

type HandlerOf<Method> = Method extends {
  readonly responseStream: infer IsResponseStream;
  readonly requestDeserialize: (bytes: Buffer) => infer Request;
  readonly responseSerialize: (response: infer Response) => Buffer;
}
  ? IsResponseStream extends true
    ? StreamHandler<Request, Response>
    : UnaryHandler<Request, Response>
  : never;

/**
 * One unary or streaming handler per method of a service. Pipeline has none, because the API server
 * splits it into individual calls.
 */
export type Handlers<Service extends string = string> = {
  readonly [Name in keyof Methods as Methods[Name]['requestStream'] extends true
    ? never
    : Methods[Name]['path'] extends `/quorate.v1.${Service}/${string}`
      ? Name
      : never]: HandlerOf<Methods[Name]>;
};

/** The handlers of the methods that have the given properties in the method table. */
export type HandlersWith<Properties> = {
  readonly [Name in keyof Handlers as Methods[Name] extends Properties
    ? Name
    : never]: Handlers[Name];
};

/** Returns the replacement for a handler, or the handler itself. */
type Wrapper<Handler> = (
  handle: Handler,
  method: Methods[keyof Handlers],
  name: keyof Handlers,
) => Handler;

/** Wraps every handler, once, so that no request has to consult the method table. */
export function wrapHandlers(
  handlers: Handlers,
  wrap: {
    readonly unary: Wrapper<UnaryHandler<object, unknown>>;
    readonly stream: Wrapper<StreamHandler<object, unknown>>;
  },
): Handlers {
  const entries = (Object.keys(handlers) as (keyof Handlers)[]).map((name) => {
    const method = methods[name];
    return [
      name,
      wrap[method.responseStream ? 'stream' : 'unary'](handlers[name] as never, method, name),
    ];
  });
  return Object.fromEntries(entries) as Handlers;
}
