import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { PutRequest } from '../../../generated/quorate/v1/key_value.ts';
import { envelope, headBytes } from '../../../src/server/api/request/envelopes.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import type { SeededRandom } from '../simulated-time.ts';

/**
 * A mutation fuzzer: changes, removes, duplicates or swaps bytes of valid messages. Such input
 * reaches deeper code paths than random bytes.
 */

const peerStream = '/quorate.internal.v1.PeerService/Connect';
const paths = [...Object.values(methods).map(({ path }) => path), peerStream];

/** A seed message with fields of every kind, which most request types can decode. */
const message = PutRequest.encode(
  PutRequest.fromPartial({
    keyForm: { $case: 'textKey', value: 'fuzzed' },
    valueForm: { $case: 'json', value: { list: [1, 'two', null], deep: { deeper: true } } },
    consistency: 4,
    explain: true,
    ttl: { seconds: 60n, nanos: 5 },
    condition: { $case: 'ifVersion', value: '01a2833283480000-replica0' },
    attempt: 'one',
  }),
).finish();

const http1 = Buffer.from(
  'PUT /v1/keys/fuzzed?consistency=QUORUM&ttl=60 HTTP/1.1\r\nhost: quorate\r\n' +
    'content-type: application/json\r\ncontent-length: 11\r\n\r\n{"value":1}' +
    'GET /v1/keys?prefix=fuz&limit=10 HTTP/1.1\r\nhost: quorate\r\naccept: */*\r\n\r\n',
);
const http2 = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
  Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]),
  // HEADERS of stream 1: GET / of the static table, then WINDOW_UPDATE and PING.
  Buffer.from([0, 0, 3, 1, 5, 0, 0, 0, 1, 0x82, 0x84, 0x86]),
  Buffer.from([0, 0, 4, 8, 0, 0, 0, 0, 0, 0, 0, 1, 0]),
  Buffer.from([0, 0, 8, 6, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8]),
]);

const callsAtOnce = 50;

/** Sends mutated calls on one connection until all complete or the connection closes. */
export async function throwCalls(
  address: string,
  random: SeededRandom,
  count: number,
): Promise<void> {
  const session = connectHttp2(`http://${address}`).on('error', () => undefined);
  const closed = new Promise<void>((resolve) => session.once('close', resolve));
  const one = async () => {
    for (let sent = 0; sent < count / callsAtOnce && !session.destroyed; sent++) {
      await Promise.race([closed, call(session, random)]);
    }
  };
  await Promise.all(Array.from({ length: callsAtOnce }, one));
  session.destroy();
}

function call(session: ClientHttp2Session, random: SeededRandom): Promise<void> {
  const framed = envelope(mutate(message, random));
  const [head, body] = [framed.subarray(0, headBytes), framed.subarray(headBytes)];
  const headers = {
    ':method': 'POST',
    ':path': random.pick(paths),
    'content-type': 'application/grpc',
    'grpc-timeout': '200m',
    te: 'trailers',
    [`x-${random.below(1_000)}`]: 'x'.repeat(random.below(200)),
  };
  return new Promise((resolve) => {
    const stream = session.request(headers);
    stream.on('error', () => undefined).on('close', resolve);
    const sent = random.below(20) === 0 ? Buffer.concat([mutate(head, random), body]) : framed;
    stream.resume().end(sent);
  });
}

/** Sends mutated HTTP on a new connection and waits for it to close. */
export function throwBytes(address: string, random: SeededRandom): Promise<void> {
  const [host = '', port] = address.split(':');
  return new Promise((resolve) => {
    const socket = connect(Number(port), host);
    socket.on('error', () => undefined).on('close', () => resolve());
    socket.setTimeout(100, () => socket.destroy());
    socket.resume().end(mutate(random.pick([http1, http2]), random));
  });
}

/** Returns a copy with one to four random changes. */
export function mutate(bytes: Uint8Array, random: SeededRandom): Buffer {
  let made = Buffer.from(bytes);
  for (let change = random.below(4); change >= 0; change--) {
    const from = random.below(made.length + 1);
    const piece = made.subarray(from, from + random.below(9));
    const rest = made.subarray(from + piece.length);
    const noise = Buffer.from(piece.map(() => random.below(256)));
    const instead = [noise, Buffer.alloc(0), Buffer.concat([piece, piece, piece]), noise.reverse()];
    made = Buffer.concat([made.subarray(0, from), random.pick(instead), rest]);
  }
  return made;
}
