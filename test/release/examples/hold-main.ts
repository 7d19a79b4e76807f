/**
 * The TypeScript counterpart of examples/python/hold.py, for the client of any release.
 *
 *     node hold-main.js <URL of the client module> <host:port>...
 */
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type * as Client from '../../../src/client/index.ts';

const [clientUrl = '', ...addresses] = process.argv.slice(2);
const { QuorateClient, QuorateError }: typeof Client = await import(clientUrl);
const client = await QuorateClient.connect(`quorate://${addresses.join()}`);
const report = (event: string) => process.stdout.write(`${process.pid} ${event}\n`);

for await (const seconds of createInterface(process.stdin)) {
  report('waiting');
  try {
    await client.lock('example', { ttlMs: 5_000 }, async ({ token, signal }) => {
      report(`working ${token}`);
      await sleep(Number(seconds) * 1_000, undefined, { signal }).catch(() => undefined);
      report('stopped');
    });
    report('done');
  } catch (error: unknown) {
    if (QuorateError.from(error).code !== 'LOCK_LOST') throw error;
    report('lost');
  }
}
await client.close();
