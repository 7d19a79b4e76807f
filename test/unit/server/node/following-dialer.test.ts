import assert from 'node:assert/strict';
import { it } from 'node:test';
import { AddressBook } from '../../../../src/server/handlers/address-book.ts';
import { FollowingDialer } from '../../../../src/server/node/following-dialer.ts';
import { ringOf } from '../../../support/cluster/node-context.ts';
import { FakeDialer, helloOf, welcomeOf } from '../peers/fake-streams.ts';

it('uses an edited address of the replicas file only once the peer responds there', () => {
  const file = { current: [{ name: 'b', host: 'old', port: 1 }] };
  const addresses = new AddressBook(file, { current: ringOf('a', 'b') });
  const fake = new FakeDialer(() => 0);
  let host = '';
  const dialer = new FollowingDialer(addresses, 'b', (address) => ({
    dial: (handlers) => {
      ({ host } = address());
      return fake.dial(handlers);
    },
  }));
  const attempt = (responder?: string) => {
    dialer.dial({ onFrame: () => undefined, onDrain: () => undefined, onClosed: () => undefined });
    if (responder !== undefined) fake.answer(welcomeOf(helloOf(responder)));
    return `dials ${host}, uses ${addresses.of('b').host}`;
  };
  file.current = [{ name: 'b', host: 'new', port: 1 }];
  assert.equal(attempt('b'), 'dials old, uses old');
  assert.equal(attempt(), 'dials old, uses old');
  assert.equal(attempt('another'), 'dials new, uses old');
  assert.equal(attempt(), 'dials old, uses old');
  assert.equal(attempt('b'), 'dials new, uses new');
  assert.equal(attempt(), 'dials new, uses new');
});
