/** Tests paging in `/v1/keys` and server-sent events in `/v1/watch`. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';

const api = new HttpTestServer();
before(async () => {
  await api.start();
  for (const key of ['user:1', 'user:2', 'user:%FF', 'user:3', 'other']) {
    await api.fetch(`/v1/keys/${key}`, { method: 'PUT', body: 'x' });
  }
});
after(() => api.stop());

interface Page {
  readonly keys: readonly string[];
  readonly next?: string;
}
const page = async (path: string) => (await (await api.fetch(path)).json()) as Page;

describe('listing keys', () => {
  it('returns pages that link to the next', async () => {
    const pages: (readonly string[])[] = [];
    for (let path: string | undefined = '/v1/keys?prefix=user:&limit=2'; path !== undefined;) {
      const { keys, next } = await page(path);
      pages.push(keys);
      path = next;
    }
    assert.deepEqual(pages, [
      ['user:1', 'user:2'],
      ['user:3', 'hex:757365723aff'],
    ]);
  });

  it('supports reverse order and an omitted prefix', async () => {
    const first = await page('/v1/keys?reverse=true&limit=3');
    assert.deepEqual(first.keys, ['hex:757365723aff', 'user:3', 'user:2']);
    assert.deepEqual(await page(first.next ?? ''), { keys: ['user:1', 'other'] });
  });

  it('rejects invalid parameters', async () => {
    const wrong = ['limit=0', 'limit=1001', 'reverse=yes', 'prefix=hex:0', 'consistency=MOST'];
    for (const query of [...wrong, 'prefx=user:']) {
      const response = await api.fetch(`/v1/keys?${query}`);
      assert.equal(response.status, 400, query);
    }
  });

  it('rejects an oversized prefix, which peers could not decode', async () => {
    const long = 'x'.repeat(1_025);
    const paths = [`keys?prefix=${long}`, `keys?after=${long}`, `watch?prefix=${long}`];
    for (const path of [...paths, `watch?key=${long}`]) {
      const { status } = await api.fetch(`/v1/${path}`);
      assert.equal(status, 400, path);
    }
    assert.deepEqual(await page(`/v1/keys?prefix=${long.slice(1)}`), { keys: [] });
  });
});

describe('a watch', () => {
  it('rejects an empty key, unless a prefix selects the keys', async () => {
    const statuses = {
      'key=': 400,
      'key=&current=true': 400,
      'key=&prefix=x': 200,
      'prefix=': 200,
      'key=&prefix=': 200,
    };
    for (const [query, status] of Object.entries(statuses))
      assert.equal(
        (await api.fetch(`/v1/watch?${query}`, { method: 'HEAD' })).status,
        status,
        query,
      );
  });

  it('streams events and resumes after Last-Event-ID', async () => {
    const seen: unknown[] = [];
    let last: string | undefined;
    for (let round = 0; round < 2; round++) {
      const headers = last === undefined ? {} : { 'last-event-id': last };
      const response = await api.fetch('/v1/watch?prefix=user:', { headers });
      assert.equal(response.headers.get('content-type'), 'text/event-stream');
      const [, id, data = ''] = /^id: (.*)\ndata: (.*)\n\n$/.exec(await response.text()) ?? [];
      last = id;
      const { changes, isCurrent } = JSON.parse(data) as Record<string, unknown>;
      seen.push(changes, isCurrent);
    }
    const change = (count: number) => [{ textKey: `change ${count}`, found: false }];
    assert.deepEqual(seen, [change(1), true, change(2), true]);
  });
});
