import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'node:test';
import { parseReplicas } from '../../../../src/config/replicas-file.ts';
import { type Logger, silentLogger } from '../../../../src/runtime/logger.ts';
import { followReplicas } from '../../../../src/server/handlers/follow-replicas.ts';
import { temporaryFolder } from '../../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

it('a node follows the addresses in its replicas file, but not other names or another order', async (test) => {
  const folder = temporaryFolder();
  test.after(folder.remove);
  const path = join(folder.path, 'replicas.txt');
  const time = new SimulatedTime();
  const reasons: unknown[] = [];
  const logger: Logger = { ...silentLogger, error: (_, data) => reasons.push(data?.['reason']) };
  const first = 'a one 1\nb two 1\n';
  writeFileSync(path, first);
  const replicas = followReplicas(
    { clock: new SimulatedHost(time), logger },
    path,
    parseReplicas(first, path),
  );
  for (const text of ['a one 1\nb three 1\n', 'b four 1\na one 1\n', 'a one 1\n', 'a one\n']) {
    writeFileSync(path, text);
    await time.advance(1_000);
    assert.deepEqual(
      replicas.current.map(({ host }) => host),
      ['one', 'three'],
    );
  }
  assert.equal(reasons.length, 3);
  assert.match(String(reasons[0]), /only addresses may change; list a, b in this order/);
  assert.equal(replicas.isStale, true);

  rmSync(path);
  await time.advance(1_000);
  assert.equal(replicas.current[1]?.host, 'three');
  assert.equal(replicas.isStale, false, 'a removed file counts as unchanged');
  writeFileSync(path, first);
  await time.advance(1_000);
  assert.equal(replicas.current[1]?.host, 'two');
});
