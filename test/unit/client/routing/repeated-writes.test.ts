/** Routing of conditional writes, and retries of writes whose outcome is unknown. */

import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { describe, it } from 'node:test';
import {
  ExpireResponse,
  type PutRequest,
  PutResponse,
} from '../../../../generated/quorate/v1/key_value.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { Call } from '../../../../src/client/routing/call.ts';
import type { Failure, OpenCall } from '../../../../src/client/routing/call-attempt.ts';
import type { NodeLink } from '../../../../src/client/routing/node-link.ts';
import { idempotentRetry } from '../../../../src/client/routing/repeatable-write.ts';
import { RetryBudget } from '../../../../src/client/routing/retry-policy.ts';
import { StalledNodes } from '../../../../src/client/routing/stalled-nodes.ts';
import { parseAttempt } from '../../../../src/model/attempt.ts';
import { formatVersion } from '../../../../src/model/version.ts';
import { Deadlines } from '../../../../src/runtime/deadlines.ts';
import { outgoingRequest } from '../../../../src/wire/codecs/outgoing-request.ts';
import { FakeCluster, type FakeNode } from '../../../support/client/fake-cluster.ts';
import { SeededRandom, SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

/** A key in the first quarter of the ring, replicated on a, b and c. */
const key = 7;
const version = '01a2833283480000-replica0';
const next = `${version}!11`;

const uncertain = new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true, attempt: 'so far' });
const tooFew = new QuorateError('NOT_ENOUGH_REPLICAS', { mayHaveApplied: false });
const applied = {
  $case: 'put' as const,
  value: PutResponse.fromPartial({ version: next, applied: true }),
};

/** All puts that reached the nodes, in order. */
function putsOf(cluster: FakeCluster): readonly PutRequest[] {
  return [...cluster.nodes.values()].flatMap(({ calls }) =>
    calls.flatMap(({ request }) => (request?.$case === 'put' ? [request.value] : [])),
  );
}

/** Scripts the same behaviour for each node's next call. */
async function planned(...plans: FakeNode['plans']) {
  const cluster = new FakeCluster(['a']);
  const client = await cluster.connect();
  cluster.node('a').plans = plans;
  return { cluster, client };
}

describe('conditional writes of a key', () => {
  it('go to its first replica, or to the next while the first is down', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const counts = () => [...cluster.nodes.values()].map(({ calls }) => calls.length);
    for (const node of cluster.nodes.values()) node.habit = applied;
    for (let count = 0; count < 9; count++) {
      await cluster.time.settle(client.put(key, 'x', { ifAbsent: true }));
    }
    assert.deepEqual(counts(), [9, 0, 0, 0]);
    cluster.node('a').kill();
    await cluster.time.settle(client.put(key, 'x', { ifAbsent: true }));
    assert.deepEqual(counts(), [9, 1, 0, 0]);
  });

  it('include expire, so that it shares their coordinator', async () => {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    const counts = () => [...cluster.nodes.values()].map(({ calls }) => calls.length);
    const expired = { $case: 'expire' as const, value: ExpireResponse.fromPartial({ version }) };
    for (const node of cluster.nodes.values()) node.habit = expired;
    cluster.node('a').latencyMs = 20;
    for (let count = 0; count < 9; count++) await cluster.time.settle(client.expire(key, 60_000));
    assert.deepEqual(counts(), [9, 0, 0, 0]);
    cluster.node('a').kill();
    assert.equal(await cluster.time.settle(client.expire(key, 60_000)), true);
    assert.deepEqual(counts(), [9, 1, 0, 0]);
  });

  /** Sends 20 writes, 50 ms apart, and counts the responses while the first replica sends none. */
  async function answeredWhile(
    silence: 'freeze' | 'slowness',
    condition: { ifVersion: string } | { ifAbsent: true },
  ) {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.habit = applied;
    if (silence === 'freeze') cluster.node('a').freeze();
    else cluster.node('a').habit = 'silence';
    let answered = 0;
    for (let count = 0; count < 20; count++) {
      client.put(key, 'x', condition as { ifAbsent: true }).then(
        () => answered++,
        () => undefined,
      );
      await cluster.time.advance(50);
    }
    await cluster.time.advance(2_100);
    return answered;
  }

  it('fail over from a frozen replica, including pending ifVersion writes', async () => {
    assert.equal(await answeredWhile('freeze', { ifVersion: version }), 20);
    const answered = await answeredWhile('freeze', { ifAbsent: true });
    assert.ok(answered >= 17 && answered < 20, `${answered} of 20`);
  });

  it('stay on a merely slow replica to avoid competing proposers', async () => {
    assert.equal(await answeredWhile('slowness', { ifVersion: version }), 0);
  });
});

describe('a write that may have been applied', () => {
  it('is retried with the attempt from its error', async () => {
    const { cluster, client } = await planned(uncertain, applied);
    const put = client.put(key, 'x', { ifAbsent: true });
    assert.equal((await cluster.time.settle(put)).applied, true);
    assert.deepEqual(
      putsOf(cluster).map(({ attempt, condition }) => [attempt, condition?.value]),
      [
        ['', true],
        ['so far', true],
      ],
    );
  });

  it('reuses an attempt after a lost retry only with ifVersion', () => {
    const lost = { fate: 'lost', error: new QuorateError('CONNECTION_FAILED') } as const;
    const retried = [{ version }, { by: 1n }, {}].map((condition) => {
      const outgoing = { conditional: { ...condition, attempt: 'so far' } };
      return idempotentRetry(outgoing as never, lost)?.conditional?.attempt;
    });
    assert.deepEqual(retried, ['so far', undefined, undefined]);
  });

  it('is retried under its version after an overload that leaves its outcome unknown', async () => {
    const reset = new QuorateError('OVERLOADED', { mayHaveApplied: true });
    const { cluster, client } = await planned(reset, applied);
    const result = await cluster.time.settle(client.put(key, 'x', { ifVersion: version }));
    assert.ok(result.applied);
    assert.deepEqual(
      putsOf(cluster).map(({ attempt }) => Boolean(attempt)),
      [false, true],
    );
  });

  it('stays uncertain if no node can determine its outcome', async () => {
    const { cluster, client } = await planned(uncertain);
    cluster.node('a').habit = tooFew;
    const failed = client.put(key, 'x', { ifAbsent: true }).catch(QuorateError.from);
    const error = await cluster.time.settle(failed);
    assert.ok(error instanceof QuorateError && error.mayHaveApplied);
    assert.equal(error.details['attempt'], 'so far');
  });

  it('stays uncertain if overload prevents the retry', async () => {
    const time = new SimulatedTime();
    const clock = new SimulatedHost(time);
    const nowMs = clock.monotonicMs();
    let sent = 0;
    const link = {
      suspect: () => undefined,
      score: { failed: () => undefined },
      isTooBusyFor: () => sent > 0,
      tooBusy: () => QuorateError.overloaded({}),
      forget: () => undefined,
      send: (attempt: { onFailure(failure: Failure): void }) => {
        sent++;
        attempt.onFailure({ fate: 'refused', error: uncertain });
      },
    } as unknown as NodeLink;
    const error = await time.settle(
      new Promise<QuorateError>((reject) => {
        const around = {
          clock,
          random: new SeededRandom(1),
          links: {
            stalled: new StalledNodes(),
            choose: () => link,
            isAnyUp: true,
            problem: '',
            connectError: new QuorateError('NO_COORDINATOR'),
          },
          deadlines: new Deadlines<OpenCall>(clock, 1, (call) => call.onDeadline()),
          slowReads: undefined,

          budget: new RetryBudget(nowMs),
          waiting: new Set<OpenCall>(),
          refuse: (refused: (error: QuorateError) => void, why: QuorateError) => refused(why),
          onOver: () => undefined,
        };
        const outgoing = outgoingRequest('increment', key, undefined, 'QUORUM', {}, {});
        const init = {
          outgoing,
          deadlineMs: nowMs + 1_000,
          signal: undefined,
          take: () => undefined,
        };
        new Call(around, { ...init, resolve: () => undefined, reject }).start(nowMs);
      }),
    );
    assert.deepEqual([error.code, error.mayHaveApplied, sent], ['WRITE_TIMEOUT', true, 1]);
  });

  /** Crashes a put's coordinator before it responds, and scripts the next node's response. */
  async function lost(
    condition: { ifVersion: string } | { ifAbsent: true },
    then: FakeNode['habit'],
  ) {
    const cluster = new FakeCluster();
    const client = await cluster.connect();
    for (const node of cluster.nodes.values()) node.habit = 'silence';
    const failed = client.put(key, 'x', condition as { ifAbsent: true }).catch(QuorateError.from);
    await cluster.time.advance(10);
    const [first] = [...cluster.nodes.values()].filter(({ calls }) => calls.length > 0);
    assert.ok(first !== undefined);
    for (const node of cluster.nodes.values()) node.habit = then;
    first.kill();
    return { outcome: await cluster.time.settle(failed), puts: putsOf(cluster) };
  }

  it('is retried with its request ID after a connection failure if it has ifVersion', async () => {
    const { outcome, puts } = await lost({ ifVersion: version }, applied);
    assert.ok('applied' in outcome && outcome.applied);
    const [first, second] = puts;
    assert.ok(first !== undefined && second !== undefined && puts.length === 2);
    assert.deepEqual([first.attempt, second.requestId], ['', first.requestId]);
    const attempt = parseAttempt(second.attempt);
    assert.equal(formatVersion(attempt?.version), next);
    assert.equal(attempt?.requestId, first.requestId);
  });

  it('is never repeated without a version: it could be applied twice', async () => {
    const { outcome, puts } = await lost({ ifAbsent: true }, applied);
    assert.ok(outcome instanceof QuorateError && outcome.mayHaveApplied);
    assert.equal(puts.length, 1);
  });

  it('fails if the response has no outcome', async () => {
    const old = { $case: 'put' as const, value: PutResponse.fromPartial({ version }) };
    const { cluster, client } = await planned(old);
    const failed = client.put(key, 'x', { ifAbsent: true });
    await assert.rejects(cluster.time.settle(failed), {
      code: 'INTERNAL',
      mayHaveApplied: true,
    });
  });
});

it('a write that a trace subscriber cancels after a lost response may have been applied', async (test) => {
  const { cluster, client } = await planned('silence');
  const breaker = new AbortController();
  const abort = () => breaker.abort();
  subscribe('quorate:attempt:error', abort);
  test.after(() => unsubscribe('quorate:attempt:error', abort));
  const put = client.put(key, 'x', { signal: breaker.signal });
  const failed = assert.rejects(put, { code: 'CANCELLED', mayHaveApplied: true });
  await cluster.time.advance(10);
  cluster.node('a').kill();
  await cluster.time.settle(failed);
});
