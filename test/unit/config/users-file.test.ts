import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Revocations } from '../../../src/config/revocations.ts';
import { formatPrefix } from '../../../src/config/role-line.ts';
import { parseUsers, withoutUser, withUser } from '../../../src/config/users-file.ts';
import { fc } from '../../support/fast-check.ts';

const hash = 'a'.repeat(64);

describe('a users file', () => {
  it('gives each user the prefixes of their roles', () => {
    const text = `
      role shop  read,write cart:   # two verbs
      role shop  read       price:
      role bytes write      hex:00ff
      role all   read
      user ada   shop,bytes sha256:${hash}
      user eve   all
      user ops   admin`;
    const seen = parseUsers(text, 'users.txt').map(({ name, isAdmin, prefixes, secretHash }) => {
      const shown = [...prefixes.read, ...prefixes.write]
        .flat()
        .map((prefix) => Buffer.from(prefix).toString('latin1'));
      return [name, isAdmin, shown.join('|'), secretHash];
    });
    assert.deepEqual(seen, [
      ['ada', false, 'cart:|price:|cart:|\0\xff', hash],
      ['eve', false, '', undefined],
      ['ops', true, '', undefined],
    ]);
  });

  const granted = (prefix: string): Buffer => {
    const text = `#comment\nrole r read ${prefix}\nuser ada+ops@example.com r`;
    const [user] = parseUsers(text, 'users.txt');
    return Buffer.from(user?.prefixes.read[0]?.[0] ?? assert.fail());
  };

  it('takes its keywords in any case', () => {
    const text = 'Role r Read a:\nUSER ada r\n';
    assert.deepEqual(parseUsers(text, 'f'), parseUsers(text.toLowerCase(), 'f'));
    assert.equal(withoutUser(text, 'f', 'ada'), 'Role r Read a:\n');
    const revocation = '#!Revoke User ada 2027-01-31T12:00:00Z';
    assert.deepEqual(new Revocations(revocation).lines, ['user/ada 1801396800000']);
  });

  it('can express any prefix', async () => {
    assert.deepEqual(granted('"#a b" # comment'), Buffer.from('#a b'));
    assert.deepEqual(granted('a: #comment'), Buffer.from('a:'));
    assert.deepEqual(granted('# all keys'), Buffer.alloc(0));
    const prefixes = fc.oneof(
      fc.string({ minLength: 1 }),
      fc.uint8Array({ minLength: 1 }),
      fc.constantFrom('write', 'hex:00'),
    );
    await fc.assert(
      fc.property(prefixes, (prefix) => {
        const bytes = Buffer.from(prefix);
        assert.deepEqual(granted(formatPrefix(bytes)), bytes);
      }),
      { numRuns: 500 },
    );
  });

  it('takes a prefix that probably matches too little only in double quotes', () => {
    for (const prefix of ['cart:*', 'cart:,price:', "'cart:'", '“cart:”', 'cart:\u200b']) {
      assert.throws(() => granted(prefix), /users\.txt:2: .* is ambiguous: .* in double quotes/);
      assert.equal(String(granted(`"${prefix}"`)), prefix);
    }
  });

  it('rejects a new user whose name or roles contain whitespace', () => {
    for (const user of [
      { name: 'a admin #', roles: 'status' },
      { name: 'a', roles: 'status\nuser b admin' },
    ]) {
      assert.throws(() => withUser('', 'users.txt', { ...user, secretHash: hash }), /users\.txt:1/);
    }
  });

  it('names the line of a mistake, and never shows what may be a secret', () => {
    for (const [line, reason] of [
      ['group a b', /"group" is neither role nor user/],
      ['role shop', /write "role NAME/],
      ['role admin read', /"admin" is not a valid role name/],
      ['role shop read,burn cart:', /"burn" is not a permission/],
      ['role shop read cart: more', /write "role NAME/],
      ['role shop read hex:0', /users.txt:2: "hex:0" is not hexadecimal/],
      ['role chat read,write #general:', /users.txt:2: "#general:" could be a prefix/],
      ['role chat read #', /could be a prefix/],
      ['role shop read write', /users.txt:2: ambiguous list of verbs/],
      ['role shop read, write cart:', /ambiguous list of verbs/],
      ['role shop read ""', /prefix is empty/],
      [`user a status sha256:${hash}\nuser b admin sha256:${hash}`, /txt:3: .* share an API token/],
      ['user ada', /write "user NAME/],
      ['user ada shop', /unknown role "shop"/],
      ['user ada status hunter2', /never a secret/],
    ] as const) {
      assert.throws(
        () => parseUsers(`user ops admin\n${line}`, 'users.txt'),
        (error: Error) => reason.test(error.message) && !error.message.includes('hunter2'),
        line,
      );
    }
  });
});
