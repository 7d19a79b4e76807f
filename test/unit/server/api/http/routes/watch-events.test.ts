import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { QuorateError } from '../../../../../../src/base/quorate-error.ts';
import { rangeOfPrefix } from '../../../../../../src/model/key-range.ts';
import type { WatchEvents, WatchQuery } from '../../../../../../src/model/range-request.ts';
import { silentLogger } from '../../../../../../src/runtime/logger.ts';
import type { HttpRequest } from '../../../../../../src/server/api/http/core/route.ts';
import { contractRoutes } from '../../../../../../src/server/api/http/routes/contract-routes.ts';
import { rangeRoutes } from '../../../../../../src/server/api/http/routes/range-routes.ts';
import { envelope } from '../../../../../../src/server/api/request/envelopes.ts';
import { rangeHandlers } from '../../../../../../src/server/handlers/range-handlers.ts';
import { encodePosition } from '../../../../../../src/server/watch/watch-position.ts';
import type { Watches } from '../../../../../../src/server/watch/watches.ts';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';
import { until } from '../../../../../support/processes.ts';
import { assertOwned } from '../../../../../support/runtime/retained-bytes.ts';

const positionAt = (timeMs: number) =>
  Buffer.from(encodePosition(rangeOfPrefix(Buffer.of()), { places: new Map(), timeMs }));
const [before = '', after] = [1, 2].map((timeMs) => positionAt(timeMs).toString('base64url'));
const record = {
  version: { clock: 1n, node: 'a' },
  value: { kind: 'text', bytes: Buffer.alloc(900_000, 'x') },
} as const;
/** Needs three events. */
const large: WatchEvents = {
  changes: ['a', 'b', 'c'].map((key) => ({
    key: Buffer.from(key),
    record,
    expireTimeMs: undefined,
  })),
  position: positionAt(2),
  isCurrent: true,
  isRestart: false,
};

async function serve(context: TestContext, watch: Watches['watch']) {
  const server = new HttpTestServer();
  const ranges = rangeHandlers({ coordinator: { list: () => assert.fail() }, watches: { watch } });
  const components = { handlers: { ...server.engine.handlers, ...ranges }, logger: silentLogger };
  await server.start([...rangeRoutes(components), ...contractRoutes(components)]);
  context.after(() => server.stop());
  const resume = async (id: string) => {
    const response = await server.fetch('/v1/watch', { headers: { 'last-event-id': id } });
    const text = await response.text();
    return { response, text, ids: [...text.matchAll(/^id: (.*)$/gm)].map(([, each]) => each) };
  };
  return { server, resume };
}

describe('a watch over HTTP', () => {
  it('keeps the old position until all missed changes are sent', async (context) => {
    const { resume } = await serve(context, async function* () {
      yield large;
    });
    const { ids, response } = await resume(before);
    assert.deepEqual(ids, [before, before, after]);
    assert.equal(response.headers.get('x-accel-buffering'), 'no');
    assert.equal((await resume('nonsense')).response.status, 400);
  });

  it('restarts an interrupted snapshot', async (context) => {
    const { resume } = await serve(context, async function* ({ position, includesCurrent }) {
      if (position !== undefined || includesCurrent)
        yield { ...large, isRestart: position !== undefined };
    });
    for (const id of [before, 'restart']) {
      const { ids, text } = await resume(id);
      assert.deepEqual(ids, ['restart', 'restart', after]);
      assert.equal(text.match(/"restart":true/g)?.length, 1);
    }
  });

  it('reports a failure as an error event', async (context) => {
    const { resume } = await serve(context, async function* () {
      yield { ...large, changes: [] };
      throw new QuorateError('NODE_NOT_READY', {}, 'two\nlines');
    });
    assert.match(
      (await resume('')).text,
      /\n\nevent: error\ndata: {"reason":"NODE_NOT_READY".*"retryable":true}\n\n$/,
    );
  });

  it('sends its headers with the first event, unlike a Connect stream', async (context) => {
    const starts: (() => void)[] = [];
    const { server } = await serve(context, async function* () {
      await new Promise<void>((resolve) => starts.push(resolve));
      throw new QuorateError('NODE_NOT_READY');
    });
    let isOpen = false;
    const events = server.fetch('/v1/watch').finally(() => {
      isOpen = true;
    });
    await until('the watch has begun', () => starts.length === 1);
    await server.fetch('/quorate.v1.KeyValueService/Watch', {
      method: 'POST',
      headers: { 'content-type': 'application/connect+json' },
      body: envelope(Buffer.from('{}')),
    });
    assert.equal(isOpen, false);
    for (const start of starts) start();
    const response = await events;
    assert.equal(response.status, 200, 'a browser reconnects only after an error event');
    assert.match(await response.text(), /^event: error\n/);
  });

  it('ends at connect-timeout-ms', async (context) => {
    const { server } = await serve(context, async function* (_, onCancel) {
      await new Promise<void>((resolve) => onCancel?.(resolve));
      yield* [];
    });
    const headers = { 'content-type': 'application/connect+json', 'connect-timeout-ms': '50' };
    const response = await server.fetch('/quorate.v1.KeyValueService/Watch', {
      method: 'POST',
      headers,
      body: envelope(Buffer.from('{}')),
    });
    assert.match(await response.text(), /"code":"deadline_exceeded"/);
  });
});

describe('a watch over HTTP owns the bytes', () => {
  /** Calls a route without a socket. @returns the watch's query and its first message. */
  async function open(path: string, request: Partial<HttpRequest>) {
    let query: WatchQuery | undefined;
    const watch = (asked: WatchQuery) => {
      query = asked;
      return [{ ...large, changes: [] }];
    };
    const handlers = { ...new HttpTestServer().engine.handlers, watch };
    const components = { handlers, logger: silentLogger };
    const routes = [...rangeRoutes(components), ...contractRoutes(components)];
    const route = routes.find((each) => each.path === path) ?? assert.fail();
    const defaults = { headers: {}, query: new Map(), context: {}, onDeadline: () => undefined };
    const { body } = await route.handle({ ...defaults, ...request } as HttpRequest);
    for await (const message of body as AsyncIterable<Uint8Array>) return { query, message };
    return assert.fail('the watch sent no message');
  }

  it('of its position and its server-sent events', async () => {
    const { query, message } = await open('/v1/watch', { headers: { 'last-event-id': before } });
    assertOwned(query?.position, 'the position');
    assertOwned(message, 'the event');
  });

  it('of its Connect messages', async () => {
    const { message } = await open('/quorate.v1.KeyValueService/{method}', {
      rest: 'Watch',
      mediaType: 'application/connect+proto',
      body: envelope(Buffer.of()),
    });
    assert.equal(message[0], 0);
    assertOwned(message);
  });
});
