import assert from 'node:assert/strict';
import { it } from 'node:test';
import { freePorts } from '../../../src/testing/free-ports.ts';

/** Loads a new instance of the module, as another process would. */
function loadInstance(name: string): Promise<{ freePorts: typeof freePorts }> {
  return import(new URL(`../../../src/testing/free-ports.js?${name}`, import.meta.url).href);
}

it('freePorts skips ports that another caller has chosen but not yet bound', async () => {
  // The process ID sets the offset, so both instances start at the same port.
  const other = await loadInstance('other');
  const ports = [...(await freePorts(3)), ...(await other.freePorts(3))];
  assert.equal(new Set(ports).size, 6);
});

it('freePorts stays above the ports that fetch refuses', async (t) => {
  const { pid } = process;
  t.after(() => Object.defineProperty(process, 'pid', { value: pid }));
  // With this process ID, the search starts at the bottom of the range.
  Object.defineProperty(process, 'pid', { value: 0 });
  const [lowest] = await (await loadInstance('lowest')).freePorts(1);
  assert.ok(Number(lowest) > 10_080, `chose port ${lowest}`);
});
