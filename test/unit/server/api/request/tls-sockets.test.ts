/** Plaintext clients must not crash a node that requires TLS. */
import assert from 'node:assert/strict';
import { connect as connectHttp2, constants } from 'node:http2';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { silentLogger } from '../../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../../../src/runtime/system-random.ts';
import { readTextFile } from '../../../../../src/runtime/text-file.ts';
import { ClientListener } from '../../../../../src/server/api/client-listener.ts';
import { createServer } from '../../../../../src/server/api/grpc/create-server.ts';
import { CertificateFolder } from '../../../../../src/tls/certificate-folder.ts';
import { parseIdentity } from '../../../../../src/tls/tls-identity.ts';
import { temporaryFolder } from '../../../../support/processes.ts';

describe('a port that requires TLS', () => {
  const folder = temporaryFolder();
  const clock = new SystemClock();
  let listener: ClientListener;
  let port: number;
  before(async () => {
    const certificates = new CertificateFolder(
      { clock, random: new SystemRandom() },
      folder.path,
      'quorate',
    );
    certificates.complete([{ name: 'a', host: '127.0.0.1', port: 1 }], []);
    const path = join(folder.path, 'nodes', 'a.pem');
    listener = new ClientListener({
      clock,
      server: createServer({}),
      logger: silentLogger,
      onRequest: () => assert.fail('a request without TLS came through'),
      tls: { identity: { current: parseIdentity(readTextFile(path), path) }, isRequired: true },
    });
    port = await listener.listen('127.0.0.1', 0, '');
  });
  after(() => {
    listener.kill();
    folder.remove();
  });

  const send = (bytes: Uint8Array | string) => {
    const socket = connect(port, '127.0.0.1').on('error', () => undefined);
    socket.end(bytes);
    return text(socket).catch(() => '');
  };

  it('redirects a browser to HTTPS', async () => {
    const answer = await send('GET /a?b=1 HTTP/1.1\r\nHost: db1:9090\r\nConnection: close\r\n\r\n');
    assert.match(answer, /^HTTP\/1\.1 308 .*\r\nlocation: https:\/\/db1:9090\/a\?b=1\r\n/is);
  });

  it('survives host names that are invalid in a Location header', async () => {
    const head = 'GET /\xff\xfe HTTP/1.1\r\nHost: \xe9\r\nConnection: close\r\n\r\n';
    assert.match(await send(Buffer.from(head, 'latin1')), /^HTTP\/1\.1 (308|400) /);
    // Only the first bytes look like TLS.
    await send(Uint8Array.of(0x16, 3, 1, 0, 5, 1, 2, 3, 4, 5));
    assert.match(await send('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'), / 308 /);
  });

  it('survives calls that are cancelled immediately', async () => {
    const session = connectHttp2(`http://127.0.0.1:${port}`).on('error', () => undefined);
    const types = ['application/grpc', 'text/plain'];
    const calls = Array.from({ length: 500 }, (_, index) => {
      const headers = { ':method': 'POST', ':path': '/a', 'content-type': types[index % 2] };
      const stream = session.request(headers).on('error', () => undefined);
      stream.close(constants.NGHTTP2_CANCEL);
      return new Promise((resolve) => stream.on('close', resolve));
    });
    await Promise.all(calls);
    session.destroy();
    assert.match(await send('GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'), / 308 /);
  });
});
