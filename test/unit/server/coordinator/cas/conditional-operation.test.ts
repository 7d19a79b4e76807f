import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../../src/base/bytes.ts';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { type Attempt, parseAttempt } from '../../../../../src/model/attempt.ts';
import type { ConditionalChange, ConditionalResult } from '../../../../../src/model/request.ts';
import { clockAtMs, type Version, versionAfter } from '../../../../../src/model/version.ts';
import { madeAt, type VersionedValue } from '../../../../../src/model/versioned-value.ts';
import type { AttemptKnowledge } from '../../../../../src/server/protocol/paxos-messages.ts';
import type { ReplicaReply } from '../../../../../src/server/protocol/replica-messages.ts';
import { settlePromises } from '../../../../support/simulated-time.ts';
import { numberKey } from '../../../model/samples.ts';
import { ScriptedReplicas } from '../scripted-replicas.ts';

describe('a conditional write', () => {
  let replicas: ScriptedReplicas;

  beforeEach(() => {
    replicas = new ScriptedReplicas();
  });

  const writeIf = (change: ConditionalChange, attempt?: Attempt): Promise<ConditionalResult> =>
    replicas.coordinator.writeIf({
      key: numberKey(0),
      level: 'QUORUM',
      timeoutMs: 1_000,
      isExplained: false,
      change,
      attempt,
    });
  const recordOf = (kind: 'text' | 'json', text: string, ttlMs?: number): VersionedValue => {
    const nowMs = replicas.host.realtimeMs();
    const expiry = ttlMs === undefined ? {} : { expireTimeMs: nowMs + ttlMs };
    const value = { kind, bytes: encodeText(text), ...expiry };
    return { version: { clock: clockAtMs(nowMs - 100), node: 'c' }, value };
  };
  /** The reply to `prepare` of a replica that holds a record and promises. */
  const promised = (record: VersionedValue, known?: AttemptKnowledge): ReplicaReply => ({
    outcome: 'prepared',
    isPromised: true,
    version: record.version,
    record,
    hasFullValue: true,
    proposal: undefined,
    known,
  });
  /** Replies with a majority of promises. @returns the resulting proposal. */
  const accepting = (record: VersionedValue, known?: 'never') => {
    const prepares = replicas.take();
    assert.ok(prepares.every(({ request }) => request.operation === 'prepare'));
    for (const { reply } of prepares.slice(0, 2)) reply(promised(record, known));
    const [first] = replicas.take();
    assert.ok(first?.request.operation === 'accept');
    return first.request.proposal;
  };
  /** Lets a request time out. @returns the attempt from its error. */
  const attemptIn = async (write: Promise<ConditionalResult>) => {
    const failed = write.then(
      () => assert.fail('the write must time out'),
      (error: unknown) => QuorateError.from(error),
    );
    await replicas.time.advance(1_100);
    replicas.take();
    const attempt = parseAttempt(String((await failed).details['attempt']));
    assert.ok(attempt !== undefined);
    return attempt;
  };

  it('proposes the identical record when an increment is retried', async () => {
    const held = recordOf('json', '5');
    const change = { kind: 'add', by: 1n, ttlMs: 60_000 } as const;
    const write = writeIf(change);
    const proposed = accepting(held);
    const attempt = await attemptIn(write);
    void writeIf(change, attempt);
    assert.deepEqual(accepting(held), proposed);
    assert.deepEqual([proposed.value?.kind, proposed.value?.expireTimeMs], ['json', undefined]);
  });

  it('starts a counter with a full TTL when retried after the old one expired', async () => {
    const change = { kind: 'add', by: 1n, ttlMs: 60_000 } as const;
    const write = writeIf(change);
    accepting(recordOf('text', '5', 50));
    const attempt = await attemptIn(write);
    void writeIf(change, attempt);
    const { value } = accepting(recordOf('text', '9', -10), 'never');
    assert.equal(value?.expireTimeMs, replicas.host.realtimeMs() + 60_000);
  });

  it("gets a write time later than its base record's when retried with a stale time", async () => {
    const { version: root, value } = recordOf('text', 'old');
    const origin = { madeAt: root.clock + 9n, requestId: 'other', keyAbsentSince: undefined };
    const held = { version: { ...root, number: 4 }, value, origin };
    const condition = { kind: 'version', version: held.version } as const;
    const attempt = {
      version: { ...root, number: 5 },
      requestId: 'mine',
      madeAt: root.clock,
      keyAbsentSince: undefined,
      expireTimeMs: undefined,
      sum: undefined,
    };
    const write = writeIf({ kind: 'write', condition, value }, attempt);
    const proposed = accepting(held);
    assert.deepEqual(proposed.version, attempt.version);
    assert.ok(madeAt(proposed) > madeAt(held));
    // History lost since the first attempt must not count as "never accepted".
    assert.deepEqual(await attemptIn(write), attempt);
  });

  describe('superseded by a put at one replica and accepted by another', () => {
    const superseded: ReplicaReply = { outcome: 'refused', reason: 'superseded' };
    let before: VersionedValue;
    let put: VersionedValue;
    let firstBallot: Version;
    let write: Promise<ConditionalResult>;

    beforeEach(() => {
      before = recordOf('text', 'before');
      const { clock, node } = before.version;
      put = { ...before, version: { clock: clock + 9n, node } };
    });

    /** Forces a second ballot. @returns the unanswered request of the first. */
    const goOn = async () => {
      const { value } = before;
      write = writeIf({ kind: 'write', condition: { kind: 'present' }, value });
      for (const { reply } of replicas.take().slice(0, 2)) reply(promised(before));
      const [first, second] = replicas.take();
      assert.ok(first?.request.operation === 'accept');
      firstBallot = first.request.ballot;
      first.reply(superseded);
      second?.reply(replicas.holds(undefined));
      const others = replicas.take();
      await replicas.time.advance(200);
      return others;
    };

    it('is applied if the third replica accepted it, however late the reply', async () => {
      const [third] = await goOn();
      assert.equal(replicas.take()[0]?.request.operation, 'prepare');
      third?.reply(replicas.holds(undefined));
      const stores = replicas.take();
      assert.deepEqual(
        stores.map(({ request }) => request.operation),
        ['replicate', 'replicate', 'replicate'],
      );
      for (const { reply } of stores) reply(replicas.holds(put.version));
      assert.equal((await write).isApplied, true);
    });

    it('is evaluated again if the third replica is down, since no majority accepted it', async () => {
      replicas.setLive('c', false);
      await goOn();
      const [first, second] = replicas.take();
      first?.reply(promised(put, 'never'));
      second?.reply({ ...promised(put, 'accepted'), soleBallot: firstBallot } as ReplicaReply);
      const [accept] = replicas.take();
      assert.ok(accept?.request.operation === 'accept');
      assert.deepEqual(accept.request.proposal.version, versionAfter(put.version));
    });
  });

  it('completes a partial write before it reports a failed condition', async () => {
    const before = recordOf('text', 'before');
    const { clock, node } = before.version;
    const halfWritten = { ...before, version: { clock: clock + 1n, node } };
    const condition = { kind: 'absent' } as const;
    const write = writeIf({ kind: 'write', condition, value: before.value });
    const records = [halfWritten, before, before];
    for (const [index, { reply }] of replicas.take().entries()) {
      reply({ ...promised(records[index] ?? before), isPromised: false } as ReplicaReply);
    }
    await settlePromises();
    const operations = replicas.take().map(({ request }) => request.operation);
    assert.ok(operations.includes('replicate'), `then came: ${operations}`);
    await assert.rejects(replicas.time.settle(write));
  });

  it('waits for a second promise, without a new ballot, if a lagging replica withholds one', () => {
    const old = recordOf('text', 'old');
    const current = { ...old, version: { ...old.version, clock: old.version.clock + 1n } };
    const condition = { kind: 'version', version: current.version } as const;
    void writeIf({ kind: 'write', condition, value: old.value });
    const [first, second, third] = replicas.take();
    first?.reply({ ...promised(old), isPromised: false } as ReplicaReply);
    second?.reply(promised(current));
    assert.deepEqual(replicas.take(), []);
    third?.reply(promised(current));
    assert.equal(replicas.take()[0]?.request.operation, 'accept');
  });

  describe('with a decisive second vote', () => {
    const replace = ({ version, value }: VersionedValue): Promise<ConditionalResult> =>
      writeIf({ kind: 'write', condition: { kind: 'version', version }, value });
    /** Completes a write, so that its ballot is cached. */
    const written = async (): Promise<VersionedValue> => {
      const before = recordOf('text', 'old');
      const write = replace(before);
      for (const { reply } of replicas.take()) reply(promised(before));
      const accepts = replicas.take();
      const [first] = accepts;
      assert.ok(first?.request.operation === 'accept');
      const record = first.request.proposal;
      for (const { reply } of accepts.toReversed()) reply(replicas.holds(undefined));
      for (const { reply } of replicas.take()) reply(replicas.holds(record.version));
      assert.equal((await replicas.time.settle(write)).isApplied, true);
      return record;
    };
    /** Accepts at the local replica. @returns both requests to the second replica. */
    const askSecond = () => {
      const [, own, plain, ...others] = replicas.take();
      assert.deepEqual([own?.node, own?.request.operation, others], ['a', 'accept', []]);
      assert.ok(plain?.request.operation === 'accept');
      assert.deepEqual([plain.node, plain.request.isDecisive], ['b', undefined]);
      own?.reply(replicas.holds(undefined));
      const [decisive, ...rest] = replicas.take();
      assert.ok(decisive?.request.operation === 'accept' && rest.length === 0);
      assert.deepEqual([decisive.node, decisive.request.isDecisive], ['b', true]);
      const reply = (last: ReplicaReply) => {
        plain.reply(last.outcome === 'ok' ? replicas.holds(undefined) : last);
        decisive.reply(last);
      };
      return { plain, decisive, reply, version: decisive.request.proposal.version };
    };

    for (const order of [
      ['plain', 'decisive'],
      ['decisive', 'plain'],
    ] as const) {
      it(`counts the acceptance of a ${order[0]} request although the other is refused`, async () => {
        void replace(await written());
        await settlePromises();
        const asked = askSecond();
        asked[order[0]].reply(replicas.holds(undefined));
        asked[order[1]].reply({ outcome: 'refused', reason: 'superseded' });
        assert.deepEqual(
          replicas.take().map(({ request }) => request.operation),
          ['replicate', 'replicate', 'replicate'],
        );
      });
    }

    it('stays bound to its proposal if the local replica refuses only after a failed fsync', async () => {
      const write = replace(await written());
      await settlePromises();
      replicas.take()[1]?.reply({ outcome: 'refused', reason: 'read-only' });
      await attemptIn(write);
    });

    it('sends a peer one request while the coordinator is busy', async () => {
      const record = await written();
      const read = { level: 'QUORUM', timeoutMs: 1_000, isExplained: false } as const;
      for (const key of [1, 2]) void replicas.coordinator.get({ key: numberKey(key), ...read });
      replicas.take();
      void replace(record);
      await settlePromises();
      const [, own, ...others] = replicas.take();
      assert.deepEqual(others, []);
      own?.reply(replicas.holds(undefined));
      assert.deepEqual(
        replicas.take().map(({ request }) => request.operation === 'accept' && request.isDecisive),
        [true],
      );
    });

    it('counts the requests that arrive in the same message as load', async () => {
      void replace(await written());
      const read = { level: 'QUORUM', timeoutMs: 1_000, isExplained: false } as const;
      for (const key of [1, 2]) void replicas.coordinator.get({ key: numberKey(key), ...read });
      await settlePromises();
      assert.equal(
        replicas.take().filter(({ request }) => request.operation === 'accept').length,
        1,
      );
    });

    it('commits to the other replicas but waits only for the local one', async () => {
      const record = await written();
      const write = replace(record);
      await settlePromises();
      const { reply, version } = askSecond();
      reply(replicas.holds(version));
      const stores = replicas.take();
      assert.deepEqual(
        stores.map(({ node, request }) => [node, request.operation]),
        [
          ['a', 'replicate'],
          ['c', 'replicate'],
        ],
      );
      stores[0]?.reply(replicas.holds(version));
      assert.equal((await replicas.time.settle(write)).isApplied, true);
    });

    it('marks no request as decisive if the local replica has refused', async () => {
      replace(await written()).catch(() => undefined);
      await settlePromises();
      const [, own, ...others] = replicas.take();
      own?.reply({ outcome: 'refused', reason: 'not-now' });
      assert.deepEqual(
        [...others, ...replicas.take()].map(
          ({ request }) => request.operation === 'accept' && !request.isDecisive,
        ),
        [true, true],
      );
    });

    it('responds only once a majority has stored the record', async () => {
      const write = replace(await written());
      await settlePromises();
      askSecond().reply(replicas.holds(undefined));
      await attemptIn(write);
    });

    it('caches no result that a put has superseded', async () => {
      const first = replace(await written());
      await settlePromises();
      const { decisive, reply, version } = askSecond();
      assert.ok(decisive.request.operation === 'accept');
      reply(replicas.holds(version));
      replicas.take()[0]?.reply(replicas.holds({ clock: version.clock + 1n, node: 'c' }));
      assert.equal((await replicas.time.settle(first)).isApplied, true);
      void replace(decisive.request.proposal);
      await settlePromises();
      assert.equal(replicas.take()[0]?.request.operation, 'prepare');
    });

    it('asks the third replica if the second is unresponsive', async () => {
      const record = await written();
      void replace(record);
      await settlePromises();
      askSecond();
      await replicas.time.advance(110);
      const [third] = replicas.take();
      assert.ok(third?.request.operation === 'accept' && third.node === 'c');
    });

    it('does not reject locally a request that arrived after the last write became visible', async () => {
      const record = await written();
      const first = replace(record);
      await settlePromises();
      const early = replace(record);
      await settlePromises();
      const { reply, version } = askSecond();
      const late = replace(record);
      await settlePromises();
      replicas.localRead = replicas.holds(version);
      reply(replicas.holds(version));
      replicas.take()[0]?.reply(replicas.holds(version));
      assert.equal((await replicas.time.settle(first)).isApplied, true);
      assert.equal((await replicas.time.settle(early)).isApplied, false);
      assert.ok(replicas.take().some(({ request }) => request.operation === 'prepare'));
      await assert.rejects(replicas.time.settle(late));
    });

    it('does not reject locally after a decisive vote if the local replica refuses the read', async () => {
      const record = await written();
      const first = replace(record);
      await settlePromises();
      const queued = replace(record);
      await settlePromises();
      const { reply, version } = askSecond();
      replicas.localRead = { outcome: 'refused', reason: 'not-now' };
      reply(replicas.holds(version));
      replicas.take()[0]?.reply(replicas.holds(version));
      assert.equal((await replicas.time.settle(first)).isApplied, true);
      assert.ok(replicas.take().some(({ request }) => request.operation === 'prepare'));
      await assert.rejects(replicas.time.settle(queued));
    });

    it('marks the token dirty if the decisive reply is lost', async () => {
      const record = await written();
      const write = replace(record);
      await settlePromises();
      askSecond();
      await attemptIn(write);
      assert.deepEqual(replicas.marked, [], 'the replica may still store the record');
      await replicas.time.advance(2_000);
      assert.deepEqual(replicas.marked, ['a', 'b', 'c']);
    });

    it('does not mark the token dirty if all replicas refused', async () => {
      const record = await written();
      const write = replace(record);
      await settlePromises();
      askSecond().reply({ outcome: 'refused', reason: 'superseded' });
      replicas.take()[0]?.reply({ outcome: 'refused', reason: 'superseded' });
      await attemptIn(write);
      await replicas.time.advance(2_000);
      assert.deepEqual(replicas.marked, []);
    });
  });

  it('reports success if the conflicting record is its own', async () => {
    const { version, value } = recordOf('text', 'mine');
    const origin = { madeAt: version.clock + 1n, requestId: 'mine', keyAbsentSince: 0n };
    const record = { version: { ...version, number: 1 }, value, origin };
    const write = replicas.coordinator.writeIf({
      key: numberKey(0),
      level: 'QUORUM',
      timeoutMs: 1_000,
      isExplained: false,
      change: { kind: 'write', condition: { kind: 'absent' }, value },
      requestId: 'mine',
    });
    for (const { reply } of replicas.take()) {
      reply({ ...promised(record), isPromised: false } as ReplicaReply);
    }
    assert.equal((await replicas.time.settle(write)).isApplied, true);
  });
});

describe('a value that expires while it is read', () => {
  it('is returned, since it may have been overwritten before it expired', async () => {
    const replicas = new ScriptedReplicas();
    const expireTimeMs = replicas.host.realtimeMs() + 50;
    const version = { clock: clockAtMs(expireTimeMs - 500), node: 'c' };
    const record = {
      version,
      value: { kind: 'text', bytes: encodeText('x'), expireTimeMs },
    } as const;
    const request = { key: numberKey(0), level: 'QUORUM', timeoutMs: 1_000 } as const;
    const read = replicas.coordinator.get({ ...request, isExplained: false });
    const asked = replicas.take();
    await replicas.time.advance(100);
    const clockMs = replicas.host.realtimeMs();
    for (const { reply } of asked) reply({ outcome: 'ok', version, record, clockMs });
    await settlePromises();
    assert.deepEqual((await read).record, record);
  });
});
