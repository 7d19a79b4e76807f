/**
 * The process of one measurement of the typed client, so that its memory is that of the probe alone.
 * It reports over IPC when it has connected, runs the probe when told to, and replies with the CPU time.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { timeoutMsMax } from '../../../src/base/limits.ts';
import { loadLibrary } from './library.ts';
import type { CallerTask } from './measure.ts';
import { titleOf } from './probe.ts';
import { allProbes } from './suites.ts';

process.on('disconnect', () => process.exit());
const { title, build, addresses, login, ...input }: CallerTask = JSON.parse(process.argv[2] ?? '');
const probe = allProbes.find((candidate) => titleOf(candidate) === title);
assert.ok(probe?.via === 'client');
const library = await loadLibrary(build);
const connect = () =>
  library.QuorateClient.connect(`quorate://${addresses.join()}`, {
    ...login,
    timeoutMs: timeoutMsMax,
    connectTimeoutMs: timeoutMsMax,
  });

try {
  const client = await connect();
  process.send?.('connected');
  await once(process, 'message');
  const before = process.cpuUsage();
  await probe.run({ ...input, client, connect, library });
  const { user, system } = process.cpuUsage(before);
  process.send?.((user + system) / 1_000);
} catch (error: unknown) {
  process.stderr.write(String(error).slice(0, 300), () => process.exit(1));
}
