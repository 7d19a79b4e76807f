import type { Clock } from '../../runtime/clock.ts';
import type { Authorizer } from './auth/authorizer.ts';
import type { ClientPacer } from './request/client-pacer.ts';
import type { Handlers } from './request/engine.ts';
import { preemptStalled } from './request/preempt-stalled.ts';
import { recordTraffic, type TrafficRecorder } from './request/record-traffic.ts';
import { type JoinError, rejectUntilJoined } from './request/reject-until-joined.ts';
import { trackExecution } from './request/track-execution.ts';
import type { WaiterStreams } from './request/waiter-streams.ts';

interface HandlerChainComponents {
  readonly clock: Clock;
  readonly traffic: TrafficRecorder;
  readonly guard: Authorizer;
  readonly joinError: JoinError;
  readonly waiterStreams: WaiterStreams;
  readonly pacer: ClientPacer;
}

type Middleware = (next: Handlers) => Handlers;

/**
 * Wraps the engine's handlers in the middleware that all client protocols share. A call passes
 * through the list from top to bottom, and its response returns in reverse.
 *
 * The order matters because a layer never sees a call that an earlier layer rejects. For the same
 * reason, `Metrics` wraps the returned handlers, so that it also counts the rejected calls.
 */
export function handlerChain(components: HandlerChainComponents, engine: Handlers): Handlers {
  const { clock, traffic, guard, joinError, waiterStreams, pacer } = components;
  const layers: readonly Middleware[] = [
    // Before authorization, so that traffic samples include denied calls.
    (next) => recordTraffic(next, traffic, (context) => guard.userOf(context)),
    // An unauthorized caller must not receive the join error or preempt another client's stream.
    (next) => guard.guarded(next),
    // The engine would reject the same calls, but without the cause.
    (next) => rejectUntilJoined(next, joinError),
    (next) => waiterStreams.counting(next),
    // Before pacing, so that a response delayed by the pacer does not count as unread by the client.
    (next) => preemptStalled(clock, next),
    (next) => pacer.paceResults(next),
    // Last, so that a call rejected above is reported as not applied, and a write's outcome is
    // recorded before any layer can fail its response. See docs/adr/0031-write-outcomes.md.
    trackExecution,
  ];
  return layers.reduceRight((next, wrap) => wrap(next), engine);
}
