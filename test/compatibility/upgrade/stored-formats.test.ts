/** The exact text of structures that are stored or exchanged. Released nodes read these: never edit them. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { decodeText, encodeText } from '../../../src/base/bytes.ts';
import { ringOfOrigin } from '../../../src/model/ring-origin.ts';
import { formatRing, parseRing } from '../../../src/server/ring/ring-text.ts';
import {
  decodeIdentity,
  encodeIdentity,
} from '../../../src/server/storage/directory/directory-identity.ts';
import { tableNames } from '../../../src/server/storage/tables/tables.ts';
import {
  decodeMember,
  decodeStatus,
  encodeMember,
  encodeStatus,
} from '../../../src/zookeeper/znode-data.ts';

const origin = 'epoch=1 partitioner=hash replication-factor=1 owners=0-127:a,128-255:b';

function assertStable<T>(
  text: string,
  decode: (bytes: Uint8Array) => T | undefined,
  encode: (value: T) => Uint8Array,
): void {
  const value = decode(encodeText(text)) ?? assert.fail(`cannot decode ${text}`);
  assert.equal(decodeText(encode({ ...value, addedLater: true })), text);
}

describe('stored formats', () => {
  it('keeps the directory identity', () => {
    const text = `{"cluster":"c","node":"a","format":5,"dataId":"${'f'.repeat(32)}","createdMs":1,"snapshotMs":2}`;
    assertStable(text, decodeIdentity, encodeIdentity);
  });

  it('keeps the ZooKeeper records', () => {
    assertStable(
      '{"version":1,"host":"h","port":9090,"incarnation":"ff"}',
      decodeMember,
      encodeMember,
    );
    assertStable('{"state":"READY","term":3,"leader":"a"}', decodeStatus, encodeStatus);
  });

  it('keeps the text of the first ring', () => {
    assert.equal(ringOfOrigin(origin)?.digest(), origin);
  });

  it('keeps the JSON of a ring during a change', () => {
    const text = [
      `{"epoch":3,"partitioner":"hash","replicationFactor":1,"origin":"${origin}",`,
      '"addresses":[{"name":"a","host":"h","port":1},{"name":"b","host":"h","port":2,"peerPort":3}],',
      '"owners":[["a",128],["b",128]],',
      '"change":{"id":"1","command":"leave b","owners":[["a",256]],"isPaused":true,"without":["c"],"leaver":"b"},',
      '"places":[[{"replicas":["a"],"changedAt":0,"enteredAt":{}},128],',
      '[{"replicas":["b"],"next":["a"],"changedAt":3,"enteredAt":{"a":3}},128]]}',
    ].join('');
    assert.equal(formatRing(parseRing(text) ?? assert.fail()), text);
  });

  it('keeps the table positions that the journal stores', () => {
    assert.deepEqual(tableNames.slice(0, 5), ['data', 'damaged', 'proposals', 'hints', 'meta']);
  });
});
