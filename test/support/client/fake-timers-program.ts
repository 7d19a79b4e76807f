/** A service's test that installs fake timers before it imports the client. Prints `ok`. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';

const [target = '', fakes] = process.argv.slice(2);

/** Replaces `process.nextTick` and `performance.now` as `@sinonjs/fake-timers` does for Jest. */
function fakeTicks(): void {
  const jobs: (() => void)[] = [];
  const clock = {
    loopLimit: 10,
    nextTick: (callback: (...args: unknown[]) => void, ...args: unknown[]): void =>
      void jobs.push(() => callback(...args)),
    runMicrotasks: (): void => {
      for (let count = 0; jobs.length > 0; count++) {
        assert.ok(count < clock.loopLimit, 'the fake clock assumes an infinite loop');
        jobs.shift()?.();
      }
    },
  };
  const nextTick = (...args: Parameters<typeof clock.nextTick>): void => clock.nextTick(...args);
  Reflect.set(process, 'nextTick', Object.assign(nextTick, { clock }));
  performance.now = () => 0;
}

mock.timers.enable();
if (fakes === 'ticks') fakeTicks();
const { QuorateClient } = await import('../../../src/client/index.ts');

const client = await QuorateClient.connect(target, { timeoutMs: 10_000 });
await client.lock('job', () => client.put('faked', fakes ?? ''));
for await (const { value } of client.list({ prefix: 'faked' })) assert.equal(value, fakes);
await client.close();
const options = { coordinator: 'absent', connectTimeoutMs: 50 };
await assert.rejects(QuorateClient.connect(target, options), { code: 'NO_COORDINATOR' });
process.stdout.write('ok');
