import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { type ProcessCluster, runCli, startCluster } from '../../support/processes.ts';

describe('health checks of real nodes', () => {
  let cluster: ProcessCluster;
  const status = (...args: string[]) =>
    runCli(['status', '-s', cluster.address('replica0'), ...args]);
  const get = (path: string) => fetch(`http://${cluster.address('replica0')}${path}`);
  const readiness = () => {
    const queries = [
      '',
      '?consistency=ONE',
      '?consistency=quorum',
      '?consistency=ALL',
      '?consistency=QUORUM&relative=true',
    ];
    return Promise.all(queries.map(async (query) => (await get(`/readyz${query}`)).status));
  };
  const kill = async (node: string) => {
    await cluster.kill(node);
    await cluster.untilSeen('replica0', node, 'down');
  };

  before(async () => {
    cluster = await startCluster({ nodes: 3 });
  });
  after(() => cluster.stop());

  it('warn about the test clock offset', () => {
    assert.match(
      cluster.node('replica0').stderr,
      /QUORATE_TEST_CLOCK_OFFSET_FILE shifts the clock/,
    );
  });

  it('reject bad arguments', async () => {
    assert.equal((await get('/readyz?consistency=MOST')).status, 400);
    assert.equal((await get('/readyz?relative=yes')).status, 400);
    assert.equal((await status('--wait', 'soon')).code, 2);
    assert.equal((await status('5s')).code, 2);
  });

  it('follow the loss of one node and then of the quorum', async () => {
    assert.equal((await status('--wait')).code, 0);
    assert.deepEqual(await readiness(), [200, 200, 200, 200, 200]);

    await kill('replica2');
    assert.equal((await status('--check')).code, 1);
    assert.deepEqual(await readiness(), [200, 200, 200, 503, 200]);

    await kill('replica1');
    assert.equal((await status('--wait', '100ms')).code, 3);
    assert.deepEqual(await readiness(), [200, 200, 503, 503, 503]);
    const plain = await status();
    assert.equal(plain.code, 0);
    assert.match(
      plain.stderr,
      /^failing: get, put, .* with NOT_ENOUGH_REPLICAS through replica0$/m,
    );
    const metrics = await (await get('/metrics')).text();
    assert.match(metrics, /^quorate_level_available\{level="QUORUM"\} 0$/m);
    assert.match(metrics, /^quorate_requests_failing\{kind="get"\} 1$/m);
  });
});
