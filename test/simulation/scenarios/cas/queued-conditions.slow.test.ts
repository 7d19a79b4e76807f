/**
 * A write of "first" through replica0 is delayed, while replica2 completes it and replaces it with "second".
 * A caller that has seen "second" then queues a write at replica0 that expects that version. The replica that
 * acknowledges the late commit of "first" has forgotten "second", so its acknowledgement reveals nothing.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ConditionalChange } from '../../../../src/model/request.ts';
import type { Version } from '../../../../src/model/version.ts';
import type { ReplicaClient } from '../../../../src/server/protocol/ports.ts';
import type { ReplicaRequest } from '../../../../src/server/protocol/replica-messages.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const options = { timeoutMs: 10_000 };

function replace(version: Version, text: string): ConditionalChange {
  return { kind: 'write', condition: { kind: 'version', version }, value: textValue(text) };
}

/** Leaves replica0 with a cached ballot, and cuts one link. */
async function start(left: string, right: string) {
  const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, seed: 1 });
  const put = await cluster.put('replica0', 7, 'put', 'ALL');
  const zero = await cluster.writeIf('replica0', 7, replace(put.version, 'zero'));
  assert.ok(zero.isApplied);
  await cluster.time.advance(150);
  cluster.network.cut(left, right);
  cluster.network.cut(right, left);
  const writeFirst = () =>
    void cluster
      .startWriteIf('replica0', 7, replace(zero.record.version, 'first'), options)
      .catch(() => undefined);
  return { cluster, writeFirst };
}

async function writeSecond(cluster: SimulatedCluster): Promise<Version> {
  const condition = { kind: 'present' } as const;
  const change = { kind: 'write', condition, value: textValue('second') } as const;
  const second = await cluster.writeIf('replica2', 7, change);
  assert.ok(second.isApplied);
  return second.record.version;
}

function writeThird(cluster: SimulatedCluster, expected: Version): Promise<string> {
  return cluster.startWriteIf('replica0', 7, replace(expected, 'third'), options).then(
    (result) => {
      if (result.isApplied) return 'applied';
      return `failed on ${textOf(result.current.record?.value ?? textValue('nothing'))}`;
    },
    () => 'error',
  );
}

function restart(cluster: SimulatedCluster, node: string, isWiped: boolean): void {
  if (isWiped) cluster.wipe(node);
  void cluster.boot(node);
}

async function afterLateMajority(isWiped: boolean, stallEndMs: number): Promise<string> {
  const { cluster, writeFirst } = await start('replica0', 'replica2');
  const { time } = cluster;
  cluster.disk('replica0').fileSystem.stall();
  writeFirst();
  await time.advance(100);
  const second = await writeSecond(cluster);
  cluster.kill('replica1');
  await time.advance(500);
  const third = writeThird(cluster, second);
  restart(cluster, 'replica1', isWiped);
  await time.advance(stallEndMs);
  cluster.disk('replica0').fileSystem.resume();
  await time.advance(100);
  cluster.network.heal();
  return time.settle(third);
}

/** Withholds replica0's own vote for "first", delays its own acknowledgement, and loses its accept to replica2. */
function delayOwnReplies(cluster: SimulatedCluster) {
  const { replicas } = cluster.engine('replica0').parts;
  const clientOf = replicas.clientOf.bind(replicas);
  const delayed = { vote: (): void => assert.fail('no vote'), isDecisive: false };
  const isFirst = (request: ReplicaRequest) => {
    const record = 'proposal' in request ? request.proposal : 'record' in request && request.record;
    return record && record.value !== undefined && textOf(record.value) === 'first';
  };
  replicas.clientOf = (node): ReplicaClient => ({
    hasCapacity: (bytes) => clientOf(node).hasCapacity(bytes),
    send: (request, deadlineMs, onReply, urgency) => {
      const send = (listener: typeof onReply) =>
        clientOf(node).send(request, deadlineMs, listener, urgency);
      if (!isFirst(request)) return send(onReply);
      if (request.operation === 'accept' && node !== 'replica0') {
        delayed.isDecisive ||= request.isDecisive === true;
        if (node === 'replica1') send(onReply);
      } else if (node !== 'replica0') send(onReply);
      else if (request.operation !== 'accept')
        send((reply) => cluster.host(node).schedule(500, () => onReply(reply)));
      else
        send((reply) => {
          delayed.vote = () => onReply(reply);
        });
    },
  });
  return delayed;
}

async function afterDecisiveAccept(isWiped: boolean, voteMs: number): Promise<string> {
  const { cluster, writeFirst } = await start('replica1', 'replica2');
  const { time } = cluster;
  const delayed = delayOwnReplies(cluster);
  cluster.disk('replica1').fileSystem.stall();
  writeFirst();
  await time.advance(10);
  const second = await writeSecond(cluster);
  cluster.kill('replica2');
  await time.advance(20);
  const third = writeThird(cluster, second);
  cluster.network.heal();
  restart(cluster, 'replica2', isWiped);
  await time.advance(voteMs);
  delayed.vote();
  cluster.disk('replica1').fileSystem.resume();
  const outcome = await time.settle(third);
  return delayed.isDecisive ? outcome : 'error';
}

async function assertTruthful(
  outcomeAt: (delayMs: number) => Promise<string>,
  delaysMs: readonly number[],
): Promise<void> {
  const outcomes = new Set<string>();
  for (const delayMs of delaysMs) outcomes.add(await outcomeAt(delayMs));
  outcomes.delete('error');
  assert.deepEqual([...outcomes], ['applied']);
}

describe('a queued conditional write does not fail on a replaced value', () => {
  const tenths = (endMs: number) => Array.from({ length: 10 }, (_, n) => ((n + 1) * endMs) / 10);

  it('if a replica in doubt acknowledges a late commit', () =>
    assertTruthful((delayMs) => afterLateMajority(false, delayMs), tenths(200)));

  it('if a rebuilding replica acknowledges a late commit', () =>
    assertTruthful((delayMs) => afterLateMajority(true, delayMs), tenths(3_000)));

  for (const isWiped of [false, true]) {
    it(`after a late decisive accept, beside a replica that is ${isWiped ? 'rebuilding' : 'in doubt'}`, () =>
      assertTruthful((delayMs) => afterDecisiveAccept(isWiped, delayMs), tenths(200)));
  }
});
