import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { it } from 'node:test';
import { isKeyMaterial } from '../../../src/tls/identity-files.ts';

it('tells the body of a private key from a path that starts like one', () => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const lines = privateKey.export({ type: 'pkcs8', format: 'pem' }).trim().split('\n').slice(1, -1);
  for (const separator of ['\n', '\r\n', ' ', '\\n', ''])
    assert.equal(isKeyMaterial(lines.join(separator)), true);
  assert.equal(isKeyMaterial(['--BEGIN PRIVATE KEY--', ...lines].join('\n')), true);
  assert.equal(isKeyMaterial(['--BEGIN PRIVATE KEY--', ...lines].join(' ')), true);
  const path = 'MyCompany/Projects/Infrastructure/Production/quorate/certificates/authority.crt';
  assert.equal(isKeyMaterial(path), false);
});
