import type { QuorateClient } from '../../../src/client/quorate-client.ts';

/** Stores one of each kind of row that lock listings show, under the name prefix `job`. */
export async function putSampleLocks(client: QuorateClient): Promise<void> {
  const options = { ttlMs: 600_000 };
  const queue = { tickets: [{ client: 'a', number: 1 }], stalledMs: 0 };
  await Promise.all([
    client.put('lock:job-free#quorate-waiters', queue, options),
    client.put('lock:job-note', 'not a lock'),
    client.put('lock:job<b>', { holder: '<img src=x>:id' }, options),
    client.put('lock:job<b>#quorate-waiters', queue, options),
    client.put(Buffer.from('lock:job\xff', 'latin1'), { holder: '\x1b[2J\x9b:id' }, options),
    client.put('lead:job', { holder: 'db1:7:id' }, options),
  ]);
}
