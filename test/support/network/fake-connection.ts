import type { ClientConnection } from '../../../src/model/client-connection.ts';

/** An open plaintext connection without a socket. */
export function fakeConnection(changed: Partial<ClientConnection> = {}): ClientConnection {
  const ignore = () => undefined;
  return {
    peer: '127.0.0.1:1',
    proof: undefined,
    isClosed: false,
    drain: ignore,
    close: ignore,
    ...changed,
  };
}
