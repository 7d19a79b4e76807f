import assert from 'node:assert/strict';
import { it } from 'node:test';
import {
  registeredHost,
  registrationWarning,
} from '../../../../../src/server/status/warnings/registration-warnings.ts';

it('a node registers --host only in place of a wildcard', () => {
  assert.equal(registeredHost('0.0.0.0', '10.0.0.1'), '10.0.0.1');
  assert.equal(registeredHost('0.0.0.0', '::'), '0.0.0.0');
  assert.equal(registeredHost('db1', '10.0.0.1'), 'db1');
});

it('a node warns about a local registered host only if other machines are involved', () => {
  for (const [host, peer, zookeeper, warns] of [
    ['0.0.0.0', '10.0.0.2', 'localhost', true],
    ['::', '::', 'zk', true],
    ['localhost', '10.0.0.2', 'zk', true],
    ['0.0.0.0', '0.0.0.0', '127.0.0.1', false],
    ['127.0.0.1', '127.0.0.2', 'zk', false],
    ['db1', '10.0.0.2', 'zk', false],
  ] as const) {
    const registration = { node: 'a', host, memberIps: [peer], zookeeperHosts: [zookeeper] };
    assert.equal(registrationWarning(registration) !== undefined, warns, `${host}, ${peer}`);
  }
});
