import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Revocations, withRevocation } from '../../../src/config/revocations.ts';
import { parseUsers } from '../../../src/config/users-file.ts';

const ada = (validFromMs: number, kind: 'user' | 'node' = 'user') => ({
  name: { kind, name: 'ada' },
  validFromMs,
});

describe('a revocation', () => {
  const text = withRevocation(withRevocation('user ada admin', ada(2_000)), ada(1_000));

  it('covers earlier certificates of its holder, but no later ones', () => {
    const revocations = new Revocations(text.replaceAll('\n', ' # leaked\r\n'));
    const certificates = [ada(0), ada(2_000), ada(3_000), ada(0, 'node')];
    assert.deepEqual(
      certificates.map((each) => revocations.includes(each)),
      [true, true, false, false],
    );
  });

  it('does not change the users of the file', () => {
    assert.deepEqual(parseUsers(text, ''), parseUsers('user ada admin', ''));
  });

  it('is an error if it is malformed', () => {
    const time = '2027-01-31T12:00:00Z';
    for (const rest of [
      '',
      'user ada',
      'user ada today',
      `role ada ${time}`,
      `user a,b ${time}`,
      `user ada ${time} x`,
    ]) {
      assert.throws(() => new Revocations(`\n#!revoke ${rest}`, 'users.txt'), /users.txt:2: write/);
    }
  });
});
