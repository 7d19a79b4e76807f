import assert from 'node:assert/strict';
import { it } from 'node:test';
import { connectionProblem } from '../../src/wire/transport-failure.ts';

it('reduces a connection error of grpc-js to a cause without a timestamp', () => {
  for (const [error, cause] of [
    ['Failed to connect', 'the connection closed during the handshake'],
    ['Error: connect ECONNREFUSED 127.0.0.1:9090', 'connection refused'],
    ['Protocol error', 'Protocol error'],
  ]) {
    const details = `No connection established. Last error: ${error} (2027-01-01T22:54:23.924Z). Resolution note: `;
    assert.equal(connectionProblem(details), cause);
  }
});
