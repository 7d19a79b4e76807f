import assert from 'node:assert/strict';
import { after, before, describe, it, mock } from 'node:test';
import { writeSeen } from '../../../dashboard/change-key.ts';
import { draftOf } from '../../../dashboard/draft.ts';
import {
  type KeyError,
  type KeyResponse,
  keyBytes,
  readKey,
  type Verb,
} from '../../../dashboard/key-call.ts';
import {
  outcomeLabel,
  replicaLabel,
  withoutDetails,
  withReadableDetails,
} from '../../../dashboard/outcome-label.ts';
import { HttpTestServer } from '../../support/network/http-test-server.ts';

function outcomeOf(verb: Verb, result: KeyResponse | KeyError) {
  const request = { verb, key: 'k', level: 'QUORUM' } as const;
  return { request, result };
}

/** Creates a key with a JSON value. */
async function create(value: string, key = 'k') {
  const request = { verb: 'write', key, level: 'QUORUM' } as const;
  const draft = draftOf(undefined, { value, kind: 'json' });
  return { request, result: await writeSeen(request, undefined, draft) };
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

  for (const [key, value, message] of [
    ['k', '{total: 1}', /^This is not JSON: /],
    ['k', '[1.10, "\ud800"]', /unpaired surrogate/],
    ['hex:abc', '1', /The text itself is hex:6865783a616263/],
  ] as const) {
    it(`refuses ${JSON.stringify(value)} under ${key} before sending a request`, async () => {
      const { result } = await create(value, key);
      assert.match((result as KeyError).message, message);
      assert.equal((result as KeyError).mayHaveApplied, false);
    });
  }
});

it('treats an error that may follow an applied copy of the write as an unknown outcome', async (context) => {
  const unavailable = { message: 'Not enough replicas', mayHaveApplied: false };
  for (const [body, status, label] of [
    [{ error: 'bad gateway' }, 504, /^It may have been written/],
    [unavailable, 503, /^It may have been written/],
    [{ ...unavailable, reason: 'INVALID_VALUE' }, 400, /^Not written/],
  ] as const) {
    context.mock.method(globalThis, 'fetch', async () => Response.json(body, { status }));
    assert.match(outcomeLabel(await create('1.10'), ago), label);
    context.mock.restoreAll();
  }
});

it('does not take a conflict as proof that nothing was written', async (context) => {
  context.mock.method(globalThis, 'fetch', async () => Response.json({}));
  const outcome = await create('1.10');
  assert.equal(outcomeLabel(outcome, ago), 'The key has a value that you have not read');
  assert.equal((outcome.result as KeyError).mayHaveApplied, true);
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

  async function editorOf(key: string) {
    const stored = await readKey({ verb: 'read', key, level: 'QUORUM' });
    const { value, kind } = draftOf(stored as KeyResponse);
    return { value, kind };
  }

  for (const key of ['ids', 'a/b?c%d é', 'hex:00ff']) {
    it(`keeps long numbers as they are, under ${key}`, async () => {
      const value = '{"id": 12345678901234567890, "price": 1.10}';
      assert.equal(outcomeLabel(await create(value, key), ago), 'Written');
      assert.deepEqual(await editorOf(key), { value, kind: 'json' });
    });
  }

  it('is indented if it is stored in its canonical form', async () => {
    await create('{"customer":"ada \\" lovelace","total":41.5}', 'cart');
    const { value } = await editorOf('cart');
    assert.equal(value, '{\n  "customer": "ada \\" lovelace",\n  "total": 41.5\n}');
  });
});
