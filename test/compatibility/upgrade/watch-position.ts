import assert from 'node:assert/strict';
import type { NodeClient } from '../../../src/client/transport/node-client.ts';

interface CatchUp {
  /** The position at which the watch was current, in hex. */
  readonly position: string;
  readonly changedKeys: readonly string[];
  readonly hasRestarted: boolean;
}

/** Watches all keys until the watch is current. Without a position, it starts at the present. */
export async function catchUp(client: NodeClient, position = ''): Promise<CatchUp> {
  const responses = client.watch({
    keys: { $case: 'prefix', value: '' },
    includeCurrent: false,
    position: Buffer.from(position, 'hex'),
  });
  const changedKeys: string[] = [];
  let hasRestarted = false;
  for await (const response of responses) {
    hasRestarted ||= response.restart;
    changedKeys.push(...response.changes.map(({ keyForm }) => String(keyForm?.value)));
    if (response.isCurrent) {
      return { position: response.position.toString('hex'), changedKeys, hasRestarted };
    }
  }
  return assert.fail('the watch ended before it was current');
}
