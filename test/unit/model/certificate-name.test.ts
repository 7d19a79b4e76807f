import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseCertificateName } from '../../../src/model/certificate-name.ts';

describe('the name in a certificate', () => {
  it('is read among addresses', () => {
    const names = 'IP Address:10.0.0.1, URI:quorate://shop/node/replica0, DNS:replica0';
    assert.deepEqual(parseCertificateName(names), {
      cluster: 'shop',
      kind: 'node',
      name: 'replica0',
    });
  });

  it('is undefined if ambiguous or incomplete', () => {
    for (const names of [
      undefined,
      'DNS:replica0',
      'URI:quorate://shop/user/ada, URI:quorate://shop/node/replica0',
      'URI:quorate://shop/node/replica0/more',
      'URI:quorate://shop/admin/ada',
      'URI:quorate://shop/node/',
      'DNS:"URI:quorate://shop/node/replica0"',
      'URI:https://example.com/URI:quorate://shop/node/replica0',
    ]) {
      assert.equal(parseCertificateName(names), undefined, names);
    }
  });
});
