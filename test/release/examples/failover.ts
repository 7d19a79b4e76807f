/** Kills an example's coordinator at the worst moment: after it applies a request, before it responds. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { TestCluster } from '../../../src/testing/index.ts';
import { until } from '../../support/processes.ts';
import { JobsProgram, type ProgramCommand } from './jobs-program.ts';
import { startLossyProxy } from './lossy-proxy.ts';

const jobsKey = 'example/jobs';
const countKey = 'example/count';

/** A short string as protobuf field 1: a Watch request's key, or a health check's service. */
function encodeField1(text: string): Buffer {
  return Buffer.from([0x0a, text.length, ...Buffer.from(text)]);
}

export async function checkFailover(context: TestContext, command: ProgramCommand): Promise<void> {
  await using cluster = await TestCluster.start({ nodes: 3 });
  const client = await cluster.connect({ timeoutMs: 20_000 });
  /** The next request that contains `marker` loses its response, and sets `node`. */
  let loss: { readonly marker?: string; node?: string } = {};
  /** The node that received the latest Watch request. */
  let watchNode = '';
  /** The nodes whose health the example has asked for since they started. */
  const connected = new Set<string>();
  const addresses: string[] = [];
  for (const node of cluster.nodes) {
    const proxy = await startLossyProxy(cluster.address(node), (chunk) => {
      if (chunk.includes(encodeField1('quorate.v1.KeyValueService'))) connected.add(node);
      if (chunk.includes(encodeField1(jobsKey))) watchNode = node;
      if (loss.marker === undefined || !chunk.includes(loss.marker)) return false;
      loss = { node };
      return true;
    });
    context.after(() => proxy[Symbol.dispose]());
    addresses.push(proxy.address);
  }
  using program = new JobsProgram(command, addresses);

  async function killDuring(job: string, marker: string, isApplied: () => Promise<boolean>) {
    loss = { marker };
    program.submit(job);
    await until(`${job} is applied`, async () => loss.node !== undefined && (await isApplied()));
    const { node = '' } = loss;
    await cluster.kill(node);
    connected.delete(node);
    await program.settle();
    await cluster.restart(node);
    await until(`the example reconnects to ${node}`, () => connected.has(node));
  }
  const hasAllJobs = async () => (await client.get(jobsKey)) === program.jobs.join(' ');
  const hasFullCount = async () => (await client.get(countKey)) === String(program.jobs.length);

  program.submit('first');
  await program.settle();

  await killDuring('lost-get', jobsKey, async () => true);
  assert.deepEqual(program.linesStarting('retry'), [], 'gRPC retries a read by itself');

  await killDuring('lost-put', 'lost-put', hasAllJobs);
  assert.notDeepEqual(program.linesStarting('retry lost-put'), [], 'gRPC does not retry a put');

  await killDuring('lost-increment', countKey, hasFullCount);
  assert.equal(await client.get(countKey), '4');
  assert.deepEqual(program.linesStarting('count'), [
    'count 1',
    'count 2',
    'count 3',
    'count unknown',
  ]);

  await cluster.kill(watchNode);
  program.submit('lost-watch');
  await program.settle();
  await program.finish();
  assert.ok(await hasAllJobs());
}
