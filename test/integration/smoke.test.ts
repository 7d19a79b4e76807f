/** The fast suite's end-to-end test: three node processes with data on disk and default flags. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { QuorateClient } from '../../src/client/index.ts';
import { type ProcessCluster, runCli, startCluster } from '../support/processes.ts';

describe('a real cluster', () => {
  let cluster: ProcessCluster;
  const connect = () => QuorateClient.connect(`quorate://${cluster.address('replica0')}`);

  before(async () => {
    cluster = await startCluster({ nodes: 3, isDurable: true });
  });
  after(() => cluster.stop());

  it('serves the same key to the command line, HTTP and the client', async () => {
    const put = await runCli(['put', 'greeting', 'hello', '-s', cluster.address('replica1')]);
    assert.equal(put.code, 0, put.stderr);
    const response = await fetch(`http://${cluster.address('replica2')}/v1/keys/greeting`);
    assert.equal(await response.text(), 'hello');
    await using client = await connect();
    assert.equal(await client.get('greeting'), 'hello');
  });

  it('serves conditional writes and locks after a node is killed', async () => {
    await cluster.kill('replica1');
    await using client = await connect();
    assert.equal((await client.put('owner', 'ada', { ifAbsent: true })).applied, true);
    assert.equal((await client.put('owner', 'bob', { ifAbsent: true })).applied, false);
    assert.equal(await client.lock('report', () => client.get('owner')), 'ada');
  });

  it('keeps acknowledged writes after every node is killed', async () => {
    await Promise.all([cluster.kill('replica0'), cluster.kill('replica2')]);
    await cluster.start();
    await using client = await connect();
    assert.equal(await client.get('greeting', { consistency: 'ALL' }), 'hello');
    assert.equal(await client.get('owner', { consistency: 'ALL' }), 'ada');
  });
});
