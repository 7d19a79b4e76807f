/** Clients take the 200 of `/v1/watch` to mean that the watch will see later changes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { it } from 'node:test';
import { readIdentity } from '../../../../../../src/tls/identity-files.ts';
import { tlsOptions } from '../../../../../../src/tls/tls-identity.ts';
import { until } from '../../../../../support/processes.ts';
import { startSecureApi } from '../../../../../support/security/secure-api.ts';

for (const workers of [0, 1]) {
  it(`a watch sends its 200 with its first event in both HTTP versions, with ${workers} workers`, async (context) => {
    const { address, certificate, engine, setUsers } = await startSecureApi(context, workers);
    const tls = tlsOptions(readIdentity({ certificate }));
    const session = connect(`https://${address}`, tls).on('error', () => undefined);
    const statuses: unknown[] = [];
    const http2 = session.request({ ':path': '/v1/watch' });
    http2.on('response', (headers) => statuses.push(headers[':status']));
    const http1 = once(get(`https://${address}/v1/watch`, tls), 'response').then(([response]) => {
      statuses.push(response.statusCode);
      return text(response);
    });
    await until('both watches have begun', () => engine.openStreams === 2);
    await once(session.request({ ':path': '/healthz' }).resume(), 'close');
    assert.deepEqual(statuses, []);

    setUsers('user another admin');
    for (const events of await Promise.all([http1, text(http2)]))
      assert.match(events, /^event: error\n/);
    assert.deepEqual(statuses, [200, 200]);
  });
}
