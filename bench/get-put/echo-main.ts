/**
 * The benchmark baseline: a bare gRPC server in its own process. Its only method, `Get`, returns a
 * fixed value in a response as large as a node's, which separates the cost of the transport from
 * the cost of Quorate.
 *
 *     node dist/bench/get-put/echo-main.js PORT VALUE-BYTES
 */
import { Server, ServerCredentials } from '@grpc/grpc-js';
import { type GetResponse, KeyValueServiceService } from '../../generated/quorate/v1/key_value.ts';
import { streamsPerConnectionMax } from '../../src/base/limits.ts';
import { messageLimits } from '../../src/server/api/grpc/create-server.ts';
import { host } from '../../src/testing/free-ports.ts';

const [port, valueBytes] = process.argv.slice(2).map(Number);
const response: GetResponse = {
  found: true,
  valueForm: { $case: 'value', value: 'v'.repeat(valueBytes ?? 0) },
  version: '0019a7b2c3d4e5f6@n0',
  writeTime: { seconds: 1_700_000_000n, nanos: 123_000_000 },
  expireTime: undefined,
  explanation: undefined,
};
const server = new Server({
  ...messageLimits,
  'grpc.max_concurrent_streams': streamsPerConnectionMax,
  'grpc.so_reuseport': 0,
});
const { get } = KeyValueServiceService;
server.addService(
  { get },
  {
    get: (_call: unknown, respond: (error: null, response: GetResponse) => void) =>
      respond(null, response),
  },
);
// Exit with the parent process, even if the parent is killed.
process.on('disconnect', () => process.exit());
server.bindAsync(`${host}:${port}`, ServerCredentials.createInsecure(), (error) => {
  if (error !== null) throw error;
  process.send?.('ready');
});
