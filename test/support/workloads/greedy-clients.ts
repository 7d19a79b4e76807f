/**
 * A child process whose clients request large values and never read the responses. They reconnect
 * whenever they are disconnected.
 *
 *     node dist/test/support/workloads/greedy-clients.js KIND COUNT HOST PORT
 */
import { type ClientHttp2Session, connect } from 'node:http2';
import { GetRequest, PipelineRequest } from '../../../generated/quorate/v1/key_value.ts';
import { envelope } from '../../../src/server/api/request/envelopes.ts';

/** The key that they ask for. */
export const largeKey = 'large';

export const greedyKinds = {
  /** Many pipelines over one connection. */
  pipelines: (url: string, count: number) => {
    const calls = Array.from({ length: 64 }, (_, id) => ({
      id,
      timeoutMs: 30_000,
      request: { $case: 'get', value: get } as const,
    }));
    const message = envelope(PipelineRequest.encode({ calls }).finish());
    again(() => openStreams(url, 'Pipeline', message, count));
  },
  /** Many connections with one call each. */
  readers: (url: string, count: number) => {
    const message = envelope(GetRequest.encode(get).finish());
    for (let reader = 0; reader < count; reader++) {
      again(() => openStreams(url, 'Get', message, 1));
    }
  },
} as const satisfies Record<string, (url: string, count: number) => void>;

const get = {
  keyForm: { $case: 'textKey', value: largeKey },
  consistency: 0,
  explain: false,
} as const;

/** Opens streams on one connection without reading them. @returns the connection. */
function openStreams(
  url: string,
  method: string,
  message: Buffer,
  count: number,
): ClientHttp2Session {
  const session = connect(url).on('error', () => undefined);
  for (let index = 0; index < count; index++) {
    const stream = session.request({
      ':method': 'POST',
      ':path': `/quorate.v1.KeyValueService/${method}`,
      'content-type': 'application/grpc',
      'grpc-timeout': '30S',
      te: 'trailers',
    });
    stream.on('error', () => undefined);
    stream.write(message);
    if (method === 'Get') stream.end();
  }
  return session;
}

function again(open: () => ClientHttp2Session): void {
  open()
    .on('error', () => undefined)
    .on('close', () => setTimeout(() => again(open), 100));
}

const [kind, count, host, port] = process.argv.slice(2);
if (kind !== undefined) {
  process.on('disconnect', () => process.exit());
  greedyKinds[kind as keyof typeof greedyKinds](`http://${host}:${port}`, Number(count));
}
