import assert from 'node:assert/strict';
import { it } from 'node:test';
import { promisify } from 'node:util';
import { Server, ServerCredentials, type ServerWritableStream } from '@grpc/grpc-js';
import {
  ClusterServiceService,
  Entry,
  type ListEntriesRequest,
  type ListEntriesResponse,
} from '../../../../generated/quorate/v1/cluster.ts';
import { NodeClient } from '../../../../src/client/transport/node-client.ts';

it('lists local entries in pages, each with its own deadline', async () => {
  const held = 25_000;
  const asked: (readonly [from: number, limit: number])[] = [];
  const server = new Server();
  server.addService(
    { listEntries: ClusterServiceService.listEntries },
    {
      listEntries(call: ServerWritableStream<ListEntriesRequest, ListEntriesResponse>) {
        const { limit, pageToken } = call.request;
        const from = Number(pageToken.toString());
        const to = Math.min(from + limit, held);
        asked.push([from, limit]);
        const entries = Array.from({ length: to - from }, (_, index) =>
          Entry.fromPartial({ keyForm: { $case: 'textKey', value: String(from + index) } }),
        );
        call.write({ entries, nextPageToken: Buffer.from(to < held ? String(to) : '') });
        call.end();
      },
    },
  );
  const bind = promisify(server.bindAsync.bind(server));
  const client = new NodeClient(
    `127.0.0.1:${await bind('127.0.0.1:0', ServerCredentials.createInsecure())}`,
  );
  const keysOf = async (limit?: number) => {
    const keys = [];
    for await (const { key } of client.listEntries({ ...(limit !== undefined && { limit }) }))
      keys.push(Number(key));
    return keys;
  };
  try {
    assert.deepEqual(
      await keysOf(),
      Array.from({ length: held }, (_, key) => key),
    );
    assert.deepEqual(asked.splice(0), [
      [0, 10_000],
      [10_000, 10_000],
      [20_000, 10_000],
    ]);
    assert.equal((await keysOf(10_001)).length, 10_001);
    assert.deepEqual(asked, [
      [0, 10_000],
      [10_000, 1],
    ]);
  } finally {
    client.close();
    server.forceShutdown();
  }
});
