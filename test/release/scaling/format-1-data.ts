import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { thisBuild } from '../../../bench/support/servers/cluster.ts';
import { encodeText } from '../../../src/base/bytes.ts';
import { clockAtMs } from '../../../src/model/version.ts';
import { encodeRecord } from '../../../src/server/storage/records/record-format.ts';
import { LmdbTables } from '../../../src/server/storage/tables/lmdb-tables.ts';
import { keysOf } from './inputs.ts';
import type { ProbeScope } from './probe.ts';

/** Unpacks a cluster of data format 1 into `data`, and gives each node the measurement's keys. */
export async function writeFormat1Data(scope: ProbeScope): Promise<void> {
  const { clock, folder } = scope;
  const archive = join(thisBuild, 'test/fixtures/golden/format-1-hash.tar.gz');
  execFileSync('tar', ['-xzf', archive, '-C', folder]);
  const version = { clock: clockAtMs(clock.realtimeMs()), node: 'replica0' };
  const record = { version, value: { kind: 'text', bytes: encodeText('v'.repeat(100)) } } as const;
  const changes = keysOf(scope)
    .map((key) => encodeText(key))
    .map((key) => ({ table: 'data', key, value: encodeRecord(key, record) }) as const);
  for (const node of readdirSync(join(folder, 'data'))) {
    const tables = new LmdbTables(scope, join(folder, 'data', node, 'data.mdb'));
    tables.writeNow(changes);
    await tables.close();
  }
}
