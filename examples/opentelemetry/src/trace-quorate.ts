import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type Attributes, type Span, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import type {
  AttemptErrorEvent,
  CallEndEvent,
  CallStartEvent,
  TracedCall,
  TracedError,
} from 'quorate/client';

/**
 * Records every Quorate call in this process as a child of the caller's active span.
 *
 * @returns a function that stops tracing.
 */
export function traceQuorate(): () => void {
  const tracer = trace.getTracer('quorate');
  const spans = new WeakMap<TracedCall, Span>();
  const subscriptions = [
    listen<CallStartEvent>('quorate:call:start', ({ call }) => {
      const attributes = {
        'db.system.name': 'quorate',
        'db.operation.name': call.operation,
        'quorate.consistency': call.consistency,
      };
      spans.set(call, tracer.startSpan(call.operation, { kind: SpanKind.CLIENT, attributes }));
    }),
    listen<AttemptErrorEvent>('quorate:attempt:error', ({ call, address, error }) => {
      spans
        .get(call)
        ?.addEvent('attempt failed', { ...serverAttributes(address), ...errorAttributes(error) });
    }),
    listen<CallEndEvent>('quorate:call:end', ({ call, address, error }) => {
      const span = spans.get(call);
      if (span === undefined) return;
      if (address) span.setAttributes(serverAttributes(address));
      if (error)
        span.setAttributes(errorAttributes(error)).setStatus({ code: SpanStatusCode.ERROR });
      span.end();
    }),
  ];
  return () => {
    for (const stop of subscriptions) stop();
  };
}

function listen<Event>(name: string, onEvent: (event: Event) => void): () => void {
  const listener = (event: unknown) => onEvent(event as Event);
  subscribe(name, listener);
  return () => unsubscribe(name, listener);
}

function serverAttributes(address: string): Attributes {
  const colon = address.lastIndexOf(':');
  return {
    'server.address': address.slice(0, colon),
    'server.port': Number(address.slice(colon + 1)),
  };
}

function errorAttributes({ code, mayHaveApplied }: TracedError): Attributes {
  return { 'error.type': code, 'quorate.may_have_applied': mayHaveApplied };
}
