import assert from 'node:assert/strict';
import { after, beforeEach, test } from 'node:test';
import { SpanStatusCode, trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import { TestCluster } from 'quorate/testing';
import { traceQuorate } from './trace-quorate.ts';

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
const cluster = await TestCluster.start({ nodes: 3 });
const client = await cluster.connect({ coordinator: 'replica0', timeoutMs: 20_000 });
beforeEach(() => exporter.reset());
after(() => cluster.stop());

const spanNamed = (name: string) => exporter.getFinishedSpans().find((span) => span.name === name);

test('concurrent calls are children of their own requests', async (context) => {
  context.after(traceQuorate());
  const handleRequest = (call: () => Promise<unknown>) =>
    trace.getTracer('service').startActiveSpan('request', async (span) => {
      await call();
      span.end();
      return span.spanContext().spanId;
    });
  const parents = await Promise.all([
    handleRequest(() => client.put('user', 'ada')),
    handleRequest(() => client.get('user')),
  ]);

  assert.deepEqual(
    ['put', 'get'].map((name) => spanNamed(name)?.parentSpanContext?.spanId),
    parents,
  );
  assert.deepEqual(spanNamed('put')?.attributes, {
    'db.system.name': 'quorate',
    'db.operation.name': 'put',
    'quorate.consistency': 'QUORUM',
    'server.address': '127.0.0.1',
    'server.port': Number(cluster.address('replica0').split(':')[1]),
  });
});

test('a failed call records its error code and attempts', async (context) => {
  context.after(traceQuorate());
  await client.put('name', 'ada');
  await assert.rejects(client.increment('name'));

  const span = spanNamed('increment');
  assert.equal(span?.status.code, SpanStatusCode.ERROR);
  assert.equal(span.attributes['error.type'], 'NOT_A_NUMBER');
  assert.deepEqual(
    span.events.map(({ name }) => name),
    ['attempt failed'],
  );
});

test('no span is recorded after tracing stops', async () => {
  const stop = traceQuorate();
  stop();
  await client.get('user');
  assert.deepEqual(exporter.getFinishedSpans(), []);
});
