/** A node opens a burst of HTTP/2 streams over several turns, during which their empty bodies end. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { it } from 'node:test';
import { readIdentity } from '../../../src/tls/identity-files.ts';
import { tlsOptions } from '../../../src/tls/tls-identity.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { startSecureApi } from '../../support/security/secure-api.ts';

const grpc = { ':method': 'POST', 'content-type': 'application/grpc' };
const requests = {
  'an HTTP request': { ':method': 'PUT', ':path': '/v1/keys/a' },
  'a unary call': { ...grpc, ':path': methods.get.path },
  'a streaming call': { ...grpc, ':path': methods.list.path },
  'a pipeline': { ...grpc, ':path': methods.pipeline.path },
};

for (const workers of [0, 1]) {
  it(`answers each empty request of a burst like a single one, with ${workers} workers`, {
    timeout: 30_000,
  }, async (context) => {
    const { address, certificate } = await startSecureApi(context, workers);
    const session = connect(`https://${address}`, tlsOptions(readIdentity({ certificate })));
    session.on('error', () => undefined);
    for (const [kind, headers] of Object.entries(requests)) {
      const send = async () => {
        const [response] = await once(session.request(headers).resume().end(), 'response');
        return `${response[':status']} ${response['grpc-status']}`;
      };
      const single = await send();
      const burst = await Promise.all(Array.from({ length: 400 }, send));
      assert.deepEqual(new Set(burst), new Set([single]), kind);
    }
  });
}
