import assert from 'node:assert/strict';
import { it } from 'node:test';
import { parseQuery } from '../../../../../../src/server/api/http/core/query.ts';

it('a query reads the unencoded bytes of HTTP/2 as UTF-8', () => {
  const header = Buffer.from('key=Zürich%20€').toString('latin1');
  assert.equal(parseQuery(header, ['key']).get('key'), 'Zürich €');
  assert.throws(() => parseQuery('key=Z\xfcrich', ['key']), /not valid percent-encoded UTF-8/);
});
