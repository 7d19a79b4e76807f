import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { everything, rangeOfKey } from '../../../../src/model/key-range.ts';
import { allTokens } from '../../../../src/model/token-set.ts';
import { type Version, versionAfter } from '../../../../src/model/version.ts';
import { sleep } from '../../../../src/runtime/clock.ts';
import { failedReply, refused } from '../../../../src/server/protocol/replica-messages.ts';
import { SimulatedCluster, textOf, textValue } from '../../../support/simulated-cluster.ts';

const key = Uint8Array.of(7);
const other = Uint8Array.of(7, 1);

/** With two nodes, every quorum needs replica1. It has the key in doubt for `doubtMs`. */
async function withDoubt(doubtMs: number, value = 'stored', nodes = 2) {
  const cluster = await SimulatedCluster.start({ nodes, isDurable: true });
  await cluster.put('replica0', 7, value);
  doubtFor(cluster, doubtMs);
  return cluster;
}

function doubtFor(cluster: SimulatedCluster, doubtMs: number): void {
  const endMs = cluster.time.nowMs + doubtMs;
  const isInDoubt = () => cluster.time.nowMs < endMs;
  const { proposals } = cluster.engine('replica1').parts.storage;
  proposals.isDoubted = (asked) => isInDoubt() && Buffer.compare(asked, key) === 0;
  proposals.doubtedKeys = () => (isInDoubt() ? [key] : []);
}

async function countKeys(cluster: SimulatedCluster, range = everything): Promise<number> {
  let count = 0;
  for await (const page of cluster.engine('replica0').parts.coordinator.records(range))
    count += page.length;
  return count;
}

/** Makes replica1 withhold its bound for all keys, so that a put has to ask for the key's version. */
function withholdClock(cluster: SimulatedCluster): void {
  cluster.engine('replica1').parts.storage.newestClock = () => undefined;
}

describe('while a replica that the quorum needs is briefly in doubt', () => {
  for (const node of ['replica0', 'replica1']) {
    it(`a get through ${node} succeeds`, async () => {
      assert.equal(await (await withDoubt(700)).get(node, 7), 'stored');
    });
  }

  it('a get succeeds although the third replica has just frozen', async () => {
    const cluster = await withDoubt(150, 'stored', 3);
    cluster.host('replica2').pause();
    assert.equal(await cluster.get('replica0', 7), 'stored');
  });

  it('a get succeeds although the third replica cannot store its write-back', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    cluster.disk('replica2').fileSystem.stall();
    await cluster.put('replica0', 7, 'stored');
    doubtFor(cluster, 150);
    assert.equal(await cluster.get('replica0', 7), 'stored');
  });

  it('a get succeeds if that replica leaves the ring meanwhile', async () => {
    const cluster = await withDoubt(0);
    cluster.engine('replica1').parts.storage.proposals.isDoubted = () => true;
    const read = cluster.startRead('replica0', 7, 'QUORUM', 30_000);
    await cluster.time.settle(cluster.leave('replica0', 'replica1'));
    assert.equal(
      textOf((await cluster.time.settle(read)).record?.value ?? assert.fail()),
      'stored',
    );
  });

  it('an Expire succeeds', async () => {
    const cluster = await withDoubt(700);
    const request = { key, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
    const expired = cluster
      .engine('replica1')
      .parts.coordinator.expire({ ...request, ttlMs: 9_000 });
    assert.equal((await cluster.time.settle(expired)).isApplied, true);
  });

  it('a put that asks for the version of its key succeeds', async () => {
    const cluster = await withDoubt(700);
    withholdClock(cluster);
    await cluster.put('replica0', 7, 'new');
    assert.equal(await cluster.get('replica0', 7), 'new');
  });

  it('a list succeeds', async () => {
    const cluster = await withDoubt(700);
    assert.equal(await cluster.time.settle(countKeys(cluster)), 1);
  });

  it('a list succeeds although a ring change refuses it once after the wait', async () => {
    const cluster = await withDoubt(700);
    const { replica, storage } = cluster.engine('replica1').parts;
    const handle = replica.handle.bind(replica);
    let refusals = 0;
    replica.handle = (requests, respond, deadlineMs) => {
      const isRefused =
        requests[0]?.operation === 'read-slice' && !storage.proposals.isDoubted(key);
      if (isRefused && refusals++ === 0) respond(0, refused('stale-ring'));
      else handle(requests, respond, deadlineMs);
    };
    assert.equal(await cluster.time.settle(countKeys(cluster)), 1);
    assert.ok(refusals > 1);
  });
});

describe('a conditional write that starts before Paxos repair of its key', () => {
  /** replica1 has copied a proposal that replaces `stored`. Every quorum needs replica1. */
  async function withCopiedProposal() {
    const cluster = await SimulatedCluster.start({ nodes: 2, isDurable: true });
    const { version } = await cluster.put('replica0', 7, 'stored');
    const origin = { madeAt: version.clock + 1n, requestId: 'other', keyAbsentSince: undefined };
    const record = { version: versionAfter(version), value: textValue('proposed'), origin };
    const { storage } = cluster.engine('replica1').parts;
    await cluster.time.settle(storage.propose([{ key, ballot: version, record }]));
    storage.proposals.doubt(key);
    const write = (expected: Version) =>
      cluster.writeIf('replica1', 7, {
        kind: 'write',
        condition: { kind: 'version', version: expected },
        value: textValue('new'),
      });
    return { cluster, write, stored: version, proposed: record.version };
  }

  it('is applied if its condition holds on the proposal', async () => {
    const { cluster, write, proposed } = await withCopiedProposal();
    assert.equal((await write(proposed)).isApplied, true);
    assert.equal(await cluster.get('replica0', 7), 'new');
  });

  it('fails its condition on the record that the proposal replaces', async () => {
    const { cluster, write, stored } = await withCopiedProposal();
    assert.equal((await write(stored)).isApplied, false);
    assert.equal(await cluster.get('replica0', 7), 'proposed');
  });
});

describe('while that replica stays in doubt', () => {
  const calls = {
    get: (cluster: SimulatedCluster) => cluster.get('replica0', 7),
    put: (cluster: SimulatedCluster) => cluster.put('replica0', 7, 'new'),
    list: (cluster: SimulatedCluster) => cluster.time.settle(countKeys(cluster)),
  };
  for (const [name, call] of Object.entries(calls)) {
    it(`a ${name} fails in time for another node`, async () => {
      const cluster = await withDoubt(60_000);
      withholdClock(cluster);
      const startMs = cluster.time.nowMs;
      await assert.rejects(call(cluster), { code: 'REPLICA_FAILURE', mayHaveApplied: false });
      assert.ok(cluster.time.nowMs - startMs < 1_250);
    });
  }

  it('a list of other keys of the same token succeeds', async () => {
    const cluster = await withDoubt(60_000);
    const request = { key: other, level: 'QUORUM', timeoutMs: 2_000, isExplained: false } as const;
    const { coordinator } = cluster.engine('replica0').parts;
    await cluster.time.settle(coordinator.write({ ...request, value: textValue('other') }));
    assert.equal(await cluster.time.settle(countKeys(cluster, rangeOfKey(other))), 1);
  });

  it('waiting gets count their value once, and leave room for other keys', async () => {
    const cluster = await withDoubt(60_000, 'x'.repeat(1_000_000));
    const gets = Array.from({ length: 32 }, () =>
      assert.rejects(cluster.startRead('replica0', 7, 'QUORUM', 2_000), {
        code: 'REPLICA_FAILURE',
      }),
    );
    await cluster.time.advance(800);
    await cluster.put('replica0', 9, 'other');
    await cluster.time.settle(Promise.all(gets));
  });
});

describe('a replica that crashes before it applies an acknowledged conditional write', () => {
  /** Only replica1 connects replica0 to replica2, so replica0 misses the write and reads depend on replica1. */
  async function crashed(value = 'new'): Promise<SimulatedCluster> {
    const cluster = await SimulatedCluster.start({
      nodes: 3,
      mode: 'BOTH',
      isDurable: true,
      seed: 1,
    });
    const { version } = await cluster.put('replica2', 7, 'replaced', 'ALL');
    await cluster.time.advance(1_500);
    cluster.network.cut('replica0', 'replica2');
    cluster.network.cut('replica2', 'replica0');
    await cluster.time.advance(6_000);
    const condition = { kind: 'version', version } as const;
    await cluster.writeIf('replica2', 7, { kind: 'write', condition, value: textValue(value) });
    cluster.kill('replica1');
    return cluster;
  }

  it('reports no stale record for a failed condition, if the holder of the new value fails too', async () => {
    const large = 'new'.padEnd(20_000);
    const cluster = await crashed(large);
    await cluster.time.advance(500);
    const booted = cluster.boot('replica1');
    await cluster.time.until(() => cluster.isUp('replica1'), 9_000, 1);
    const { coordinator, links, storage } = cluster.engine('replica1').parts;
    // The client's write takes the key's latch before Paxos repair does.
    coordinator.completePaxosRound = () => new Promise(() => {});
    await cluster.time.settle(booted);
    await cluster.time.until(() => links.isLive('replica0') && links.isLive('replica2'), 9_000, 1);
    assert.ok(storage.proposals.isDoubted(key));
    let prepares = 0;
    for (const node of ['replica0', 'replica2']) {
      const { replica } = cluster.engine(node).parts;
      const handle = replica.handle.bind(replica);
      replica.handle = (requests, respond, deadlineMs) => {
        const step = `${node} ${requests[0]?.operation}`;
        if (step === 'replica2 read-value') void Promise.resolve().then(() => cluster.kill(node));
        else if (step !== 'replica0 prepare') handle(requests, respond, deadlineMs);
        else if (prepares++ === 0) respond(0, refused('not-now'));
        else cluster.host(node).schedule(30, () => handle(requests, respond, deadlineMs));
      };
    }
    const condition = { kind: 'absent' } as const;
    const result = await cluster.writeIf('replica1', 7, {
      kind: 'write',
      condition,
      value: textValue('x'),
    });
    assert.ok(!result.isApplied && !cluster.isUp('replica2'));
    assert.equal(textOf(result.current.record?.value ?? assert.fail()), large);
  });

  async function valuesDuringRestart(cluster: SimulatedCluster): Promise<readonly string[]> {
    await cluster.time.advance(500);
    const booted = cluster.boot('replica1');
    const reads: Promise<string>[] = [];
    for (let count = 0; count < 400; count++) {
      const read = cluster.startRead('replica0', 7, 'QUORUM', 2_000);
      reads.push(
        read.then(
          ({ record }) => (record?.value ? textOf(record.value) : 'absent'),
          () => 'failed',
        ),
      );
      await cluster.time.advance(5);
    }
    await cluster.time.settle(booted);
    return cluster.time.settle(Promise.all(reads));
  }

  it('never serves the replaced value while its full disk cannot store the new one', async () => {
    const cluster = await crashed();
    const { fileSystem } = cluster.disk('replica1');
    fileSystem.spaceLevel = 'exhausted';
    assert.equal((await valuesDuringRestart(cluster)).includes('replaced'), false);
    fileSystem.spaceLevel = 'ample';
    await cluster.time.advance(5_000);
    assert.equal(await cluster.get('replica0', 7), 'new');
  });

  it('never serves the replaced value while its slow disk stores a later one', async () => {
    const cluster = await crashed();
    await cluster.put('replica2', 7, 'later', 'ONE');
    cluster.disk('replica1').fileSystem.slownessMs = 40;
    const values = await valuesDuringRestart(cluster);
    assert.deepEqual([values.includes('replaced'), values.at(-1)], [false, 'later']);
  });
});

describe('a replica that restarts in doubt with space only for deletes', () => {
  it('ends the doubt without the record, so that GC continues', async () => {
    const cluster = new SimulatedCluster({ nodes: 3, isDurable: true, tombstoneAgeMs: 31_000 });
    const { fileSystem } = cluster.disk('replica1');
    // So large that no reserve is preallocated before another program fills the disk.
    fileSystem.sizeBytes = 20 * 2 ** 30;
    await cluster.time.settle(Promise.all(cluster.names.map((name) => cluster.boot(name))));
    await cluster.time.advance(2_000);
    const { version } = await cluster.putFor(20_000, 'replica2', 7, 'replaced', 'ALL');
    await cluster.delete('replica2', 9, 'ALL');
    await cluster.time.advance(1_500);
    const condition = { kind: 'version', version } as const;
    const write = { kind: 'write', condition, value: textValue('new'), ttlMs: 20_000 } as const;
    await cluster.writeIf('replica1', 7, write);
    await cluster.time.advance(15);
    cluster.kill('replica1', 'cached');
    const space = fileSystem.space.bind(fileSystem);
    const takenBytes = space().freeBytes - 16 * 2 ** 20;
    fileSystem.space = () => ({
      ...space(),
      freeBytes: Math.max(0, space().freeBytes - takenBytes),
    });
    await cluster.time.advance(2_000);

    const booted = cluster.boot('replica1');
    await cluster.time.until(() => cluster.isUp('replica1'), 9_000, 1);
    const { replica, storage } = cluster.engine('replica1').parts;
    assert.equal(storage.proposals.doubtedCount, 1);
    await cluster.time.settle(booted);
    await cluster.time.advance(29_000);
    assert.equal(storage.proposals.doubtedCount, 1);
    await cluster.time.advance(270_000);
    assert.equal(replica.status.takesOnlyDeletes, true);
    assert.equal(storage.versionOf(Uint8Array.of(9)), undefined);
    assert.equal(await cluster.get('replica2', 7, 'ALL'), undefined);
  });
});

describe('a replica that copies proposals', () => {
  it('has no doubt about one that its own record supersedes', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 2, isDurable: true });
    const { version } = await cluster.put('replica0', 7, 'old');
    const [source, copier] = [cluster.engine('replica0').parts, cluster.engine('replica1').parts];
    const proposalOf = (number: number) => ({
      version: { ...version, number },
      value: textValue('new'),
    });
    const proposals = [key, other].map((each) => ({
      key: each,
      ballot: version,
      record: proposalOf(1),
    }));
    await cluster.time.settle(source.storage.propose(proposals));
    await cluster.give('replica1', key, proposalOf(1));
    await cluster.time.settle(copier.streamer.copyProposals('replica0', allTokens));
    assert.deepEqual(
      copier.storage.proposals.doubtedKeys().map((each) => [...each]),
      [[...other]],
    );
    assert.equal(textOf(copier.storage.get(key)?.value ?? assert.fail()), 'new');
  });
});

describe('Paxos repair', () => {
  it('ends the doubt about a busy key on a replica that always lags', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true, seed: 1 });
    cluster.disk('replica1').fileSystem.slownessMs = 40;
    const endMs = cluster.time.nowMs + 4_000;
    const writers = ['replica0', 'replica2'].map(async (node) => {
      while (cluster.time.nowMs < endMs) {
        await cluster.startWriteIf(node, 7, { kind: 'add', by: 1n });
        await sleep(cluster.host(node), 10);
      }
    });
    await cluster.time.advance(1_000);
    const { proposals } = cluster.engine('replica1').parts.storage;
    proposals.doubt(key);
    assert.equal(proposals.doubtedCount, 1);
    await cluster.time.advance(2_000);
    assert.equal(proposals.doubtedCount, 0);
    await cluster.time.settle(Promise.all(writers));
  });

  it('does not wait for the record of a key whose token has moved away', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 4, isDurable: true });
    const { version } = await cluster.put('replica0', 7, 'new', 'ALL');
    const { storage } = cluster.engine('replica3').parts;
    const record = { version, value: textValue('new') };
    await cluster.time.settle(storage.propose([{ key, ballot: version, record }]));
    storage.proposals.doubt(key);
    await cluster.time.advance(1_000);
    assert.equal(storage.proposals.doubtedCount, 0);
  });

  it('keeps the doubt about a proposal that was copied during its round', async () => {
    const cluster = await SimulatedCluster.start({ nodes: 3, isDurable: true });
    const { version } = await cluster.put('replica0', 7, 'old', 'ALL');
    const { coordinator, storage } = cluster.engine('replica1').parts;
    const copy = async (number: number) => {
      const record = { version: { ...version, number }, value: textValue('new') };
      await storage.propose([{ key, ballot: version, record }]);
      storage.proposals.doubt(key);
    };
    const wasInDoubt: boolean[] = [];
    coordinator.completePaxosRound = async () => {
      if (wasInDoubt.push(storage.proposals.isDoubted(key)) === 1) await copy(2);
      return version;
    };
    await cluster.time.settle(copy(1));
    await cluster.time.advance(1_000);
    assert.deepEqual([wasInDoubt, storage.proposals.doubtedCount], [[true, true], 0]);
  });
});

describe('a conditional write whose only stored copy is lost while it is being confirmed', () => {
  it('is visible at QUORUM once it is acknowledged', async () => {
    const cluster = await SimulatedCluster.start({
      nodes: 3,
      mode: 'BOTH',
      isDurable: true,
      seed: 1,
    });
    const { version } = await cluster.put('replica0', 7, 'replaced', 'ALL');
    await cluster.time.advance(1_500);
    // replica2 stores the record, but its votes are lost. replica1 misses the write.
    for (const node of ['replica1', 'replica2']) {
      const { replica } = cluster.engine(node).parts;
      const handle = replica.handle.bind(replica);
      replica.handle = (requests, respond, deadlineMs) => {
        const step = cluster.isUp('replica2') && `${node} ${requests[0]?.operation}`;
        const fail = (index: number) => respond(index, failedReply);
        if (step === 'replica1 accept' || step === 'replica1 prepare') fail(0);
        else if (step === 'replica2 accept')
          handle(
            requests,
            (index) => cluster.host(node).schedule(20, () => fail(index)),
            deadlineMs,
          );
        else if (step === 'replica2 read-value')
          void Promise.resolve().then(() => cluster.kill(node));
        else handle(requests, respond, deadlineMs);
      };
    }
    // A prepare reply omits a value of this size, so the coordinator must fetch it.
    const large = 'new'.padEnd(20_000);
    const condition = { kind: 'version', version } as const;
    const result = await cluster.writeIf('replica0', 7, {
      kind: 'write',
      condition,
      value: textValue(large),
    });
    assert.ok(result.isApplied && !cluster.isUp('replica2'));
    assert.equal(await cluster.get('replica1', 7), large);
  });
});
