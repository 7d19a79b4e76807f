/** The program of a SharedTestProcess. Runs each file that its parent names as one top-level suite. */
import { createHook } from 'node:async_hooks';
import { after, before, describe, mock } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const { takeReachedPaths } = await import(
  new URL('../dist/src/base/rare-paths.js', import.meta.url)
);
const isSimulation = process.argv.includes('--simulation');
/**
 * node:test follows every promise with an async hook, to find the test that declares another one or
 * throws. That takes a third of a simulation's time, so the hook is off once its tests are declared.
 */
let trackingHooks;
/** node:test restores mocks oldest first, so a method that one test has mocked twice stays mocked. */
const mockedMethods = recordMockedMethods();

process.on('message', (file) => {
  if (file === 'stop') return process.disconnect();
  mock.reset();
  for (const method of mockedMethods.splice(0).reverse()) method.mock.restore();
  // Resets the counters.
  takeReachedPaths();
  // With an empty event loop, node:test fails a test that can never finish instead of waiting for it.
  // shared-test-reporter.js refs the channel again when the file has passed.
  process.channel.unref();
  if (trackingHooks === undefined) trackingHooks = hooksEnabledBy(() => declare(file));
  else declare(file);
});

// node:test would report an error that belongs to no running test only after the last file.
for (const event of ['uncaughtException', 'unhandledRejection']) {
  process.on(event, (error) => {
    console.error(error);
    process.exit(1);
  });
}

function declare(file) {
  for (const hook of trackingHooks ?? []) hook.enable();
  describe(file, async () => {
    await import(pathToFileURL(file));
    // Lets an unhandled rejection of the last test surface before the next file starts.
    after(() => setImmediate());
    before(() => {
      if (isSimulation) for (const hook of trackingHooks) hook.disable();
    });
  });
}

function recordMockedMethods() {
  const tracker = Object.getPrototypeOf(mock);
  const { method } = tracker;
  const mocked = [];
  tracker.method = function (...args) {
    mocked.push(method.apply(this, args));
    return mocked.at(-1);
  };
  return mocked;
}

function hooksEnabledBy(action) {
  const spy = mock.method(Object.getPrototypeOf(createHook({})), 'enable').mock;
  action();
  return spy.calls.map((call) => call.this);
}
