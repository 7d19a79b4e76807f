import assert from 'node:assert/strict';
import { it } from 'node:test';
import { freePorts } from '../../src/testing/free-ports.ts';

it('freePorts skips ports that another caller has chosen but not yet bound', async () => {
  // A second instance of the module starts at the same offset, as another process could.
  const url = new URL('../../src/testing/free-ports.js?other', import.meta.url);
  const other: { freePorts: typeof freePorts } = await import(url.href);
  const ports = [...(await freePorts(3)), ...(await other.freePorts(3))];
  assert.equal(new Set(ports).size, 6);
});
