import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { encodeText } from '../../../../src/base/bytes.ts';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { type Attempt, parseAttempt } from '../../../../src/model/attempt.ts';
import type { ConditionalChange, ConditionalResult } from '../../../../src/model/request.ts';
import { clockAtMs, versionAfter } from '../../../../src/model/version.ts';
import { madeAt, type VersionedValue } from '../../../../src/model/versioned-value.ts';
import type { TryKnowledge } from '../../../../src/server/protocol/paxos-messages.ts';
import type { ReplicaReply } from '../../../../src/server/protocol/replica-messages.ts';
import { numberKey } from '../../../model/samples.ts';
import { settlePromises } from '../../../support/simulated-time.ts';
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
  const promised = (record: VersionedValue, known?: TryKnowledge): ReplicaReply => ({
    outcome: 'prepared',
    isPromised: true,
    version: record.version,
    record,
    isWhole: true,
    proposal: undefined,
    known,
  });
  /** Has a majority promise. @returns what the replicas are asked to accept then. */
  const accepting = (record: VersionedValue, known?: 'never') => {
    const prepares = replicas.take();
    assert.ok(prepares.every(({ request }) => request.operation === 'prepare'));
    for (const { reply } of prepares.slice(0, 2)) reply(promised(record, known));
    const [first] = replicas.take();
    assert.ok(first?.request.operation === 'accept');
    return first.request.proposal;
  };
  /** Lets the time of a request pass. @returns with what it can be repeated. */
  const attemptIn = async (write: Promise<ConditionalResult>) => {
    const failed = write.then(
      () => assert.fail('it has no answer'),
      (error: unknown) => QuorateError.from(error),
    );
    await replicas.time.advance(1_100);
    replicas.take();
    const attempt = parseAttempt(String((await failed).details['attempt']));
    assert.ok(attempt !== undefined);
    return attempt;
  };

  it('that adds to a number proposes the very same record when it is repeated', async () => {
    const held = recordOf('json', '5');
    const change = { kind: 'add', by: 1n, ttlMs: 60_000 } as const;
    const write = writeIf(change);
    const proposed = accepting(held);
    const attempt = await attemptIn(write);
    void writeIf(change, attempt);
    assert.deepEqual(accepting(held), proposed);
    assert.deepEqual([proposed.value?.kind, proposed.value?.expireTimeMs], ['json', undefined]);
  });

  it('that is repeated after its number has expired begins a new one with all its time', async () => {
    const change = { kind: 'add', by: 1n, ttlMs: 60_000 } as const;
    const write = writeIf(change);
    accepting(recordOf('text', '5', 50));
    const attempt = await attemptIn(write);
    void writeIf(change, attempt);
    const { value } = accepting(recordOf('text', '9', -10), 'never');
    assert.equal(value?.expireTimeMs, replicas.host.realtimeMs() + 60_000);
  });

  it('is never made before its base, though the client that repeats it cannot know when', async () => {
    const { version: root, value } = recordOf('text', 'old');
    const origin = { madeAt: root.clock + 9n, requestId: 'other', restsOn: undefined };
    const held = { version: { ...root, number: 4 }, value, origin };
    const condition = { kind: 'version', version: held.version } as const;
    const attempt = {
      version: { ...root, number: 5 },
      requestId: 'mine',
      madeAt: root.clock,
      restsOn: undefined,
      expireTimeMs: undefined,
      sum: undefined,
    };
    const write = writeIf({ kind: 'write', condition, value }, attempt);
    const proposed = accepting(held);
    assert.deepEqual(proposed.version, attempt.version);
    assert.ok(madeAt(proposed) > madeAt(held));
    // What replicas have forgotten since the first try must not count as never heard of.
    assert.deepEqual(await attemptIn(write), attempt);
  });

  describe('that a put overtakes at one replica while another accepts it', () => {
    const superseded: ReplicaReply = { outcome: 'refused', reason: 'superseded' };
    let before: VersionedValue;
    let put: VersionedValue;
    let write: Promise<ConditionalResult>;

    beforeEach(() => {
      before = recordOf('text', 'before');
      const { clock, node } = before.version;
      put = { ...before, version: { clock: clock + 9n, node } };
    });

    /** Has it go on to another ballot. @returns who has not answered the first one. */
    const goOn = async () => {
      const { value } = before;
      write = writeIf({ kind: 'write', condition: { kind: 'present' }, value });
      for (const { reply } of replicas.take().slice(0, 2)) reply(promised(before));
      const [first, second, ...others] = replicas.take();
      first?.reply(replicas.holds(undefined));
      second?.reply(superseded);
      await replicas.time.advance(200);
      return others;
    };

    it('has taken effect if the third has accepted it too, however late it says so', async () => {
      const [third] = await goOn();
      assert.equal(replicas.take()[0]?.request.operation, 'prepare');
      third?.reply(replicas.holds(undefined));
      const stores = replicas.take();
      assert.deepEqual(
        stores.map(({ request }) => request.operation),
        ['spread', 'spread', 'spread'],
      );
      for (const { reply } of stores) reply(replicas.holds(put.version));
      assert.equal((await write).isApplied, true);
    });

    it('is judged anew if the third is down: then no majority has accepted it', async () => {
      replicas.setLive('c', false);
      await goOn();
      const known = ['accepted-from-asker', 'never'] as const;
      for (const [index, { reply }] of replicas.take().entries()) {
        reply(promised(put, known[index]));
      }
      const [accept] = replicas.take();
      assert.ok(accept?.request.operation === 'accept');
      assert.deepEqual(accept.request.proposal.version, versionAfter(put.version));
    });
  });

  it('is refused only for what a majority holds: a half-written value is finished first', async () => {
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
    assert.ok(operations.includes('spread'), `then came: ${operations}`);
    await assert.rejects(replicas.time.settle(write));
  });

  describe('whose second vote decides', () => {
    const replace = ({ version, value }: VersionedValue): Promise<ConditionalResult> =>
      writeIf({ kind: 'write', condition: { kind: 'version', version }, value });
    /** Has a write succeed, whose ballot the next one may use. */
    const written = async (): Promise<VersionedValue> => {
      const before = recordOf('text', 'old');
      const write = replace(before);
      for (const { reply } of replicas.take()) reply(promised(before));
      const accepts = replicas.take();
      const [first] = accepts;
      assert.ok(first?.request.operation === 'accept');
      const record = first.request.proposal;
      for (const { reply } of accepts) reply(replicas.holds(undefined));
      for (const { reply } of replicas.take()) reply(replicas.holds(record.version));
      assert.equal((await replicas.time.settle(write)).isApplied, true);
      return record;
    };
    /** Has this node's own replica accept. @returns who is asked then. */
    const askSecond = () => {
      const [, own, ...others] = replicas.take();
      assert.deepEqual([own?.node, own?.request.operation, others], ['a', 'accept', []]);
      own?.reply(replicas.holds(undefined));
      const [second, ...rest] = replicas.take();
      assert.ok(second?.request.operation === 'accept' && rest.length === 0);
      assert.deepEqual([second.node, second.request.isDecisive], ['b', true]);
      return { ...second, version: second.request.proposal.version };
    };

    it('has the others store it, and waits only for its own replica', async () => {
      const record = await written();
      const write = replace(record);
      const { reply, version } = askSecond();
      reply(replicas.holds(version));
      const stores = replicas.take();
      assert.deepEqual(
        stores.map(({ node, request }) => [node, request.operation]),
        [
          ['a', 'spread'],
          ['c', 'spread'],
        ],
      );
      stores[0]?.reply(replicas.holds(version));
      assert.equal((await replicas.time.settle(write)).isApplied, true);
    });

    it('asks the third as well if the second says nothing', async () => {
      const record = await written();
      void replace(record);
      askSecond();
      await replicas.time.advance(110);
      const [third] = replicas.take();
      assert.ok(third?.request.operation === 'accept' && third.node === 'c');
    });

    it('answers nobody from the last one who came after a replica had shown that', async () => {
      const record = await written();
      const first = replace(record);
      const early = replace(record);
      const { reply, version } = askSecond();
      const late = replace(record);
      reply(replicas.holds(version));
      replicas.take()[0]?.reply(replicas.holds(version));
      assert.equal((await replicas.time.settle(first)).isApplied, true);
      assert.equal((await replicas.time.settle(early)).isApplied, false);
      assert.ok(replicas.take().some(({ request }) => request.operation === 'prepare'));
      await assert.rejects(replicas.time.settle(late));
    });

    it('leaves a mark if nobody heard whether the second has stored it', async () => {
      const record = await written();
      const write = replace(record);
      askSecond();
      await attemptIn(write);
      assert.deepEqual(replicas.marked, [], 'it may still do so');
      await replicas.time.advance(2_000);
      assert.deepEqual(replicas.marked, ['a', 'b', 'c']);
    });

    it('leaves no mark if all have refused to', async () => {
      const record = await written();
      const write = replace(record);
      askSecond().reply({ outcome: 'refused', reason: 'superseded' });
      replicas.take()[0]?.reply({ outcome: 'refused', reason: 'superseded' });
      await attemptIn(write);
      await replicas.time.advance(2_000);
      assert.deepEqual(replicas.marked, []);
    });
  });

  it('is told that it was applied if its record is what is in its way', async () => {
    const { version, value } = recordOf('text', 'mine');
    const origin = { madeAt: version.clock + 1n, requestId: 'mine', restsOn: 0n };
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
  it('is there: what was written over it before that would otherwise seem to be absent', async () => {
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
