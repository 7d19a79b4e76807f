import type { QuorateError } from '../../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../../model/consistency-level.ts';
import type { CallContext } from '../../../model/request.ts';
import type { methods } from '../../../wire/methods.ts';
import type { Activity } from '../../protocol/activity.ts';
import type { DiskStats } from '../../protocol/disk-stats.ts';

/**
 * All that the door sees of the engine: one handler for each method of the contract, and whether it
 * takes requests. Every protocol goes through the same handlers. Requests and answers are plain data
 * with a codec in `wire/`, so that the door can run in a process of its own.
 */
export interface EngineService {
  /** The name of the node. */
  readonly node: string;
  readonly handlers: Handlers;
  readonly health: EngineHealth;
  /** Why some requests at a level cannot succeed through this node; `undefined` if all can. */
  unavailability(level: ConsistencyLevel): QuorateError | undefined;
  /** What the engine counts and measures, apart from what its handlers tell. */
  numbers(): Promise<EngineStats>;
  /**
   * Has the other nodes told what clients asked of this one in the last seconds.
   *
   * @returns what the others have told of theirs.
   */
  exchangeActivity(recent: readonly Activity[]): readonly PeerActivity[];
  /** Calls back after each change of the health. */
  onHealth(listener: (health: EngineHealth) => void): void;
}

export interface EngineHealth {
  /** Whether the node takes requests. */
  readonly isReady: boolean;
  /** Whether membership is up to date; requests do not depend on it. */
  readonly isMembershipCurrent: boolean;
}

export interface PeerActivity {
  readonly node: string;
  readonly recent: readonly Activity[];
}

/** Counts are those since the start of the node. */
export interface EngineStats {
  readonly requestsInFlight: number;
  /** How many clients watch keys now. */
  readonly watches: number;
  /** Records that reads have written back to replicas before they answered. */
  readonly writeBacks: number;
  /** Records that were sent to replicas that were behind, after a read. */
  readonly readRepairs: number;
  /** Whether the replica takes writes: not while its disk is full. */
  readonly takesWrites: boolean;
  /** `undefined` for a node in memory. */
  readonly disk: DiskStats | undefined;
}

type Methods = typeof methods;

export type UnaryHandler<Request, Response> = (
  request: Request,
  context: CallContext,
) => Promise<Response> | Response;

/** What a handler with many answers learns of its call. */
export type StreamContext = Pick<CallContext, 'onCancel' | 'caller'>;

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
 * A handler for each method of a service, of the kind that the contract says. A pipeline has none:
 * the door takes it apart into single calls.
 */
export type Handlers<Service extends string = string> = {
  readonly [Name in keyof Methods as Methods[Name]['requestStream'] extends true
    ? never
    : Methods[Name]['path'] extends `/quorate.v1.${Service}/${string}`
      ? Name
      : never]: HandlerOf<Methods[Name]>;
};
