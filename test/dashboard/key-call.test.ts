import assert from 'node:assert/strict';
import { after, before, describe, it, mock } from 'node:test';
import {
  callKey,
  draftOf,
  type KeyError,
  type KeyResponse,
  keyBytes,
  outcomeLabel,
  replicaLabel,
  type Verb,
  withoutDetails,
  withReadableDetails,
} from '../../dashboard/key-call.ts';
import { HttpTestServer } from '../support/network/http-test-server.ts';

function outcomeOf(verb: Verb, result: KeyResponse | KeyError) {
  const request = { verb, key: 'k', level: 'QUORUM', value: '', kind: 'text', ttl: '' } as const;
  return { request, result };
}

const ago = (time: string) => `[${time}]`;
const message = 'Too few replicas acknowledged the write in time';

const outcomes: readonly (readonly [Verb, KeyResponse | KeyError, string])[] = [
  ['read', { found: true, version: '2', writeTime: 'noon' }, 'Written [noon] ago'],
  ['read', { found: false, version: '2', writeTime: 'noon' }, 'Deleted [noon] ago'],
  ['read', { version: '2', writeTime: 'noon', expireTime: 'one' }, 'Expired [one] ago'],
  ['read', { version: '' }, 'Never written'],
  ['read', { version: '2-!', writeTime: 'noon' }, 'Not found'],
  ['read', { message, mayHaveApplied: false }, 'Read failed'],
  ['write', { version: '2' }, 'Written'],
  ['delete', { version: '2' }, 'Deleted'],
  [
    'write',
    { version: '2', explanation: { superseded: true } },
    'Superseded by a newer concurrent write',
  ],
  ['write', { message, mayHaveApplied: true }, 'It may have been written: read it again'],
  ['delete', { message, mayHaveApplied: true }, 'It may have been deleted: read it again'],
  ['write', { message, mayHaveApplied: false }, 'Not written'],
];

describe('the outcome of a dashboard request', () => {
  for (const [verb, result, sentence] of outcomes) {
    it(`of a ${verb}: "${sentence}"`, () => {
      assert.equal(outcomeLabel(outcomeOf(verb, result), ago), sentence);
    });
  }

  it('labels each kind of replica response', () => {
    const read = outcomeOf('read', { found: true, version: '2' });
    const write = outcomeOf('write', { version: '2' });
    const answered = { node: 'replica0', state: 'STATE_ANSWERED' };
    const said = [
      replicaLabel({ ...answered, version: '2' }, read),
      replicaLabel({ ...answered, version: '1' }, read),
      replicaLabel(answered, read),
      replicaLabel({ ...answered, state: 'STATE_NOT_ASKED' }, read),
      replicaLabel({ ...answered, version: '2' }, write),
      replicaLabel({ ...answered, state: 'STATE_DOWN', hinted: true }, write),
      replicaLabel({ ...answered, state: 'STATE_PENDING' }, write),
      replicaLabel({ ...answered, state: 'STATE_PENDING' }, read),
    ];
    assert.deepEqual(said, [
      'has this version',
      'has an older version',
      'has no record',
      'not contacted',
      'acknowledged',
      'down, hinted',
      'in flight',
      'not needed',
    ]);
  });

  it('presents error details as readable text', () => {
    const error = 'Not enough replicas are reachable';
    const logged = `${error} (required=2, alive=1, replicas=replica0=up replica1=down)`;
    assert.equal(withoutDetails(logged), error);
    assert.equal(
      withReadableDetails(logged),
      `${error}: required 2, alive 1, replica0 up, replica1 down`,
    );
    assert.equal(withReadableDetails('ada may not write (yet)'), 'ada may not write (yet)');
  });

  it('provides the value and kind of a read to the editor', () => {
    const text = outcomeOf('read', { found: true, value: 'hello', version: '1' });
    assert.deepEqual(draftOf(text, 'k'), { value: 'hello', kind: 'text' });
    const json = outcomeOf('read', { found: true, jsonText: '[\n  1\n]', version: '1' });
    assert.deepEqual(draftOf(json, 'k'), { value: '[\n  1\n]', kind: 'json' });
    for (const draft of [draftOf(json, 'another'), draftOf(undefined, 'k')]) {
      assert.deepEqual(draft, { value: '', kind: 'text' });
    }
  });

  it('reports invalid JSON before sending a request', async () => {
    const { request } = outcomeOf('write', {});
    const { result } = await callKey({ ...request, kind: 'json', value: '{total: 1}' });
    assert.match((result as KeyError).message, /^This is not JSON: /);
    assert.equal((result as KeyError).mayHaveApplied, false);
  });
});

it("treats a proxy's error as an unknown outcome", async (context) => {
  for (const body of [{ message: 'timed out' }, { error: 'bad gateway' }]) {
    context.mock.method(globalThis, 'fetch', async () => Response.json(body, { status: 504 }));
    // The second value is written through the REST route.
    for (const value of ['1', '1.10']) {
      const outcome = await callKey({ ...outcomeOf('write', {}).request, kind: 'json', value });
      assert.match(outcomeLabel(outcome, ago), /^It may have been written/);
    }
    context.mock.restoreAll();
  }
});

it('does not take a conflict as proof that nothing was written', async (context) => {
  const { request } = outcomeOf('write', {});
  // The second value is written through the REST route.
  for (const [value, status] of [
    ['1', 200],
    ['1.10', 412],
  ] as const) {
    context.mock.method(globalThis, 'fetch', async () => Response.json({}, { status }));
    const outcome = await callKey({
      ...request,
      kind: 'json',
      value,
      condition: { ifVersion: '1' },
    });
    assert.equal(outcomeLabel(outcome, ago), 'The key changed after you read it');
    assert.equal((outcome.result as KeyError).mayHaveApplied, true);
    context.mock.restoreAll();
  }
});

it('decodes a key only if its hex prefix is in lower case', () => {
  assert.equal(Buffer.from(keyBytes('HEX:4A')).toString(), 'HEX:4A');
  assert.equal(Buffer.from(keyBytes('hex:4A')).toString(), 'J');
});

describe('JSON on the dashboard', () => {
  const server = new HttpTestServer();
  const fetched = globalThis.fetch;
  before(async () => {
    await server.start();
    mock.method(globalThis, 'fetch', (path: string, init?: RequestInit) =>
      fetched(new URL(path, server.address), init),
    );
  });
  after(async () => {
    mock.restoreAll();
    await server.stop();
  });

  const call = (verb: Verb, key: string, value = '') =>
    callKey({ verb, key, value, level: 'QUORUM', kind: 'json', ttl: '' });

  for (const key of ['ids', 'a/b?c%d é', 'hex:00ff']) {
    it(`keeps long numbers as they are, under ${key}`, async () => {
      const text = '{"id": 12345678901234567890, "price": 1.10}';
      const written = await call('write', key, text);
      assert.equal(outcomeLabel(written, ago), 'Written');
      const read = await call('read', key);
      assert.deepEqual(draftOf(read, key), { value: text, kind: 'json' });
    });
  }

  it('is pretty-printed if that is lossless', async () => {
    await call('write', 'cart', '{"customer":"ada \\" lovelace", "total":41.5}');
    const { value } = draftOf(await call('read', 'cart'), 'cart');
    assert.equal(value, '{\n  "customer": "ada \\" lovelace",\n  "total": 41.5\n}');
  });
});
