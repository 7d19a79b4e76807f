import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseUsers } from '../../../../../src/config/users-file.ts';
import { Users } from '../../../../../src/server/api/auth/users.ts';

const usersOf = (lines: readonly string[]) =>
  new Users(parseUsers(lines.join('\n'), ''), 'cluster');

describe('the digest of a users file', () => {
  it('is the one that peers of 1.0.2 compute', () => {
    const { digest } = usersOf([
      'role a read,write,read b:',
      'role a read a:',
      'role b read b:',
      'role b write hex:00ff',
      'role c read',
      'user ada a,b,a',
      `user eve c sha256:${'a'.repeat(64)}`,
      'user ops admin',
    ]);
    assert.equal(digest, '7112731ae443da6a');
  });

  it('tells versions apart when 10,000 users each add a role to one of 10,000 grants', () => {
    const lines = Array.from({ length: 10_000 }, (_, index) => [
      `role all read,write p${index}:`,
      `role t${index} read t${index}:`,
      `user u${index} all,t${index}`,
    ]).flat();
    const users = usersOf(lines);
    const reordered = usersOf(lines.toReversed());
    assert.equal(reordered.digest, users.digest);
    assert.equal(reordered.changesSince(users)['changed'], '');
    const widened = usersOf([...lines, 'role t7 write t7:']);
    assert.notEqual(widened.digest, users.digest);
    assert.equal(widened.changesSince(users)['changed'], 'u7');
  });
});
