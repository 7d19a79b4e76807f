/** A worker's tunnel outlives its client, whose source port may already belong to another program. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { it } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { QuorateError } from '../../../../../src/base/quorate-error.ts';
import { readIdentity } from '../../../../../src/tls/identity-files.ts';
import { hashOf } from '../../../../../src/tls/secret.ts';
import { tlsOptions } from '../../../../../src/tls/tls-identity.ts';
import { freePorts, until } from '../../../../support/processes.ts';
import { startSecureApi } from '../../../../support/security/secure-api.ts';

const ignore = () => undefined;
const requestOf = (line: string, headers = '') =>
  `${line} HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`;

for (const workers of [0, 1]) {
  it(`queued requests of a closed connection do not run as the next user of its port, with ${workers} workers`, async (context) => {
    const { address, certificate, engine, setUsers } = await startSecureApi(context, workers);
    setUsers(`user tester admin\nrole all read a\nuser reader all sha256:${hashOf('token')}`);
    const executed: string[] = [];
    const ends: (() => void)[] = [];
    engine.instead = ({ kind }) => {
      executed.push(kind);
      return new Promise((_, reject) => ends.push(() => reject(new QuorateError('READ_TIMEOUT'))));
    };
    const [localPort] = await freePorts(1);
    const open = async (options: object) => {
      const port = Number(address.split(':')[1]);
      const plain = connect({ host: '127.0.0.1', port, localPort }).on('error', ignore);
      const socket = connectTls({ socket: plain, host: '127.0.0.1', ...options }).on(
        'error',
        ignore,
      );
      await once(socket, 'secureConnect');
      return { socket, reset: () => once(plain.resetAndDestroy(), 'close') };
    };
    const adminTls = tlsOptions(readIdentity({ certificate }));

    // The get holds up the deletes, which have no credentials.
    const stranger = await open({ ca: adminTls.ca });
    const held = requestOf('GET /v1/keys/a', 'Authorization: Bearer token\r\n');
    stranger.socket.write(held + requestOf('DELETE /v1/keys/a').repeat(3_000));
    await until('the get has started', () => executed.length === 1);
    await stranger.reset();
    const admin = await open(adminTls);
    const roundTrip = () => {
      admin.socket.write(requestOf('GET /v1/keys/'));
      return once(admin.socket, 'data');
    };
    await roundTrip();
    ends[0]?.();
    for (let round = 0; round < 5; round++) await roundTrip();
    assert.deepEqual(executed, ['get']);
  });
}
