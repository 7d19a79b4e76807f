import assert from 'node:assert/strict';
import { it } from 'node:test';
import { waitAdvice } from '../../../../src/server/status/founding-advice.ts';

it('asks for any one peer if ZooKeeper has the cluster, and otherwise for all', () => {
  const step = { kind: 'wait', for: ['a', 'b'] } as const;
  const isNew = { isRebuilding: false, isRestoring: false };
  assert.match(waitAdvice(step, { ...isNew, hasStoredCluster: true }), /^waiting for a or b,/);
  assert.match(waitAdvice(step, { ...isNew, hasStoredCluster: false }), /^waiting for a, b;/);
});
