import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { pageFile } from '../../../../../../src/server/api/http/routes/page-files.ts';

describe('a dashboard file', () => {
  it('is read once for concurrent requests, and again for a later one', async () => {
    const [first, second] = await Promise.all([pageFile({}), pageFile({})]);
    assert.equal(first.status, 200);
    assert.equal(second.body, first.body);
    assert.notEqual((await pageFile({})).body, first.body);
  });
});
