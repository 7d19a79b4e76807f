import { type CapacityLimits, capacityOf } from '../../../base/capacity-limits.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import { SequenceMap } from '../../../base/sequence-map.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { OverloadListener } from '../../status/recent-refusals.ts';
import type { DirectMethod } from '../grpc/direct-calls.ts';
import { statusOf, type UnaryCall } from '../request/call-context.ts';
import type { ForwardedFailure } from './forwarded-calls.ts';
import { encodeCall } from './forwarded-request.ts';
import { type FrameSocket, frameKinds } from './frame-socket.ts';

type Callback = Parameters<DirectMethod>[1];

/** The worker's side of unary calls: forwards requests to the engine without decoding them. */
export class EngineCalls {
  readonly #components: EngineCallsComponents;
  readonly #open = new SequenceMap<Callback>();
  #nextCallId = 0;

  constructor(components: EngineCallsComponents) {
    this.#components = components;
  }

  /** Forwarding handlers for {@link DirectCalls}. A path's index identifies its method. */
  methodsAt(paths: readonly string[]): ReadonlyMap<string, DirectMethod> {
    return new Map<string, DirectMethod>(
      paths.map((path, method) => [
        path,
        (call, callback) => this.#forward(method, call, callback),
      ]),
    );
  }

  /** Completes a call with the engine's response. */
  succeed(number: number, message: Buffer): void {
    this.#open.get(number)?.(null, message);
  }

  /** Completes a call with the engine's error status. */
  fail(number: number, body: Buffer): void {
    const { code, details, headers }: ForwardedFailure = JSON.parse(body.toString());
    const metadata = headers && { toHttp2Headers: () => headers };
    this.#open.get(number)?.({ code, details, metadata } as never);
  }

  #forward(method: number, call: UnaryCall, callback: Callback): void {
    const { clock, frames, idOf } = this.#components;
    const connection = idOf(call.connection);
    // The connection closed before the call could be attributed to it.
    if (connection === undefined) return;
    if (frames.unreadBytes > capacityOf(this.#components).requestBytesInFlightMax) {
      this.#components.onOverload?.('requests');
      return callback(
        statusOf(QuorateError.overloaded({}, 'too many requests are queued for this node')),
      );
    }
    const number = this.#nextCallId++;
    this.#open.set(number, callback);
    call.on('cancelled', () => {
      this.#open.delete(number);
      frames.send(frameKinds.done, number);
    });
    const body = encodeCall({
      method,
      connection,
      leftMs: Number(call.getDeadline()) - clock.realtimeMs(),
      authorization: call.metadata.get('authorization')[0]?.toString(),
      message: call.request,
    });
    frames.send(frameKinds.call, number, body);
  }
}

interface EngineCallsComponents {
  readonly capacity?: CapacityLimits;
  /** The system clock, without any configured offset. */
  readonly clock: Clock;
  readonly frames: FrameSocket;
  readonly onOverload?: OverloadListener;
  /** The id under which the engine knows a connection. */
  readonly idOf: (connection: ClientConnection) => number | undefined;
}
