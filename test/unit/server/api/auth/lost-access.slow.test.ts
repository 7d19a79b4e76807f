/** Every streaming method against every way to lose access, with and without a worker. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, get } from 'node:https';
import { describe, it } from 'node:test';
import { QuorateError, type QuorateErrorCode } from '../../../../../src/base/quorate-error.ts';
import { GuardedStreams } from '../../../../../src/server/api/auth/guarded-streams.ts';
import { readIdentity } from '../../../../../src/tls/identity-files.ts';
import { tlsOptions } from '../../../../../src/tls/tls-identity.ts';
import { PipelineMessageWriter } from '../../../../../src/wire/codecs/pipeline-call-codec.ts';
import { PipelineResponseReader } from '../../../../../src/wire/codecs/pipeline-response-codec.ts';
import { methods } from '../../../../../src/wire/schema/methods.ts';
import { until } from '../../../../support/processes.ts';
import {
  type SecureApi,
  startSecureApi,
  streamRequests as streams,
} from '../../../../support/security/secure-api.ts';

const revocation = 'user tester admin\n#!revoke user tester 2999-01-01T00:00:00Z';
const losses: readonly (readonly [string, (api: SecureApi) => void, QuorateErrorCode])[] = [
  ['removal', (api) => api.setUsers(''), 'UNAUTHENTICATED'],
  ['role change', (api) => api.setUsers('user tester status'), 'PERMISSION_DENIED'],
  ['expiry', (api) => api.expire(), 'CONNECTION_FAILED'],
  ['revocation', (api) => api.setUsers(revocation), 'CONNECTION_FAILED'],
];

/** Opens a stream. @returns its first event: `message`, `OK` or an error code. */
async function outcomeOf({ channel }: SecureApi, path: string, request: Buffer): Promise<string> {
  try {
    for await (const _ of channel.stream({ ...methods.pipeline, path }, request)) return 'message';
    return 'OK';
  } catch (error: unknown) {
    return QuorateError.from(error).code;
  }
}

function openPipeline({ channel }: SecureApi) {
  const events: string[] = [];
  const stream = channel.openPipeline({
    onMessage: (message) => {
      for (const reader = new PipelineResponseReader(message); reader.next();)
        events.push(reader.kind === 'error' ? reader.error(false).code : 'served');
    },
    onDrain: () => undefined,
    onEnd: (error) => events.push(error?.code ?? 'drained'),
  });
  const writer = new PipelineMessageWriter();
  return {
    get: () => {
      writer.add(
        1,
        { kind: 'get', key: 'key', level: 'QUORUM' } as Parameters<typeof writer.add>[1],
        5_000,
      );
      stream.write(writer.finish());
    },
    next: () => until('a pipeline event', () => events.length > 0).then(() => events.shift()),
  };
}

it('covers every streaming method', () => {
  const all = Object.values(methods).filter((each) => each.responseStream || each.requestStream);
  assert.deepEqual(
    all.map(({ path }) => path).sort(),
    [...streams, methods.pipeline].map(({ path }) => path).sort(),
    'list the method in streamRequests',
  );
});

for (const workers of [0, 1]) {
  describe(`a node with ${workers} workers`, { concurrency: true }, () => {
    for (const [cause, lose, code] of losses) {
      it(`stops serving open streams after ${cause}`, async (context) => {
        const api = await startSecureApi(context, workers);
        const outcomes = streams.map(({ path, request }) => outcomeOf(api, path, request));
        const pipeline = openPipeline(api);
        pipeline.get();
        assert.equal(await pipeline.next(), 'served');
        await until('all streams are open', () => api.engine.openStreams === streams.length);
        lose(api);
        await until('all handlers are cancelled', () => api.engine.openStreams === 0);
        assert.deepEqual(
          await Promise.all(outcomes),
          streams.map(() => code),
        );
        if (code === 'CONNECTION_FAILED') {
          assert.equal(await pipeline.next(), 'drained');
          // Only a new connection is refused with this code.
          await until(
            'the client reconnects',
            async () =>
              (await outcomeOf(api, methods.list.path, Buffer.of())) === 'UNAUTHENTICATED',
          );
        } else {
          pipeline.get();
          assert.equal(await pipeline.next(), code);
        }
      });
    }

    it('rejects an expired certificate on open and resumed HTTP connections', async (context) => {
      const api = await startSecureApi(context, workers);
      const agent = new Agent({ ...tlsOptions(readIdentity(api)), keepAlive: true, maxSockets: 1 });
      context.after(() => agent.destroy());
      const status = async () => {
        const [response] = await once(
          get(`https://${api.address}/v1/keys/key`, { agent }),
          'response',
        );
        await once(response.resume(), 'end');
        return response.statusCode;
      };
      assert.equal(await status(), 404);
      api.expire();
      assert.deepEqual([await status(), await status()], [503, 401]);
    });
  });
}

it('discards the next response of a handler that ignores cancellation', async () => {
  const sent: number[] = [];
  const discarded: number[] = [];
  const responses = new GuardedStreams().run<number>(
    {
      proof: undefined,
      authorize: () => assert.equal(sent.length, 0, 'denied'),
      start: () => [1, 2, 3],
      discard: async (response) => discarded.push(response),
    },
    {},
  );
  await assert.rejects(async () => {
    for await (const response of responses) sent.push(response);
  }, /denied/);
  assert.deepEqual([sent, discarded], [[1], [2]]);
});
