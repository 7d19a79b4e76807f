/** Calls during the second in which a client certificate expires. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { NodeClient } from '../../../../src/client/transport/node-client.ts';
import { startSecureApi } from '../../../support/security/secure-api.ts';

it('serves only an open connection, and only until that second ends', async (context) => {
  const { address, certificate, expire } = await startSecureApi(context, 0);
  const early = new NodeClient(address, { certificate });
  const late = new NodeClient(address, { certificate });
  context.after(() => {
    for (const client of [early, late]) client.close();
  });
  await Promise.all([early.get('key'), late.connect(5_000)]);
  expire(0);
  assert.equal((await early.get('key')).value, undefined);
  await assert.rejects(late.get('key'), { code: 'UNAUTHENTICATED', message: /expired/ });
  expire(1_000);
  await assert.rejects(early.get('key'), { message: /expired/, mayHaveApplied: false });
});
