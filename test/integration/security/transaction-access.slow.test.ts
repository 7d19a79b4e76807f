import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { hashOf } from '../../../src/tls/secret.ts';
import { callInJson } from '../../support/client/call-rpc.ts';
import { SecureCluster } from '../../support/security/secure-cluster.ts';

const users = `
role carts   read,write  cart:
role prices  read        price:
role logs    write       log:
user ada     carts,prices,logs  sha256:${hashOf('of ada')}
`;
const put = { value: 'secret value' };

describe('access to the keys of a transaction', () => {
  let cluster: SecureCluster;
  before(async () => {
    cluster = await SecureCluster.start(({ folder }) => {
      const usersFile = join(folder.path, 'users.txt');
      writeFileSync(usersFile, users);
      return { usersFile, auditedPrefixes: ['cart:audited'] };
    });
  });
  after(() => cluster.stop());

  for (const [node, route] of ['through a worker', 'directly'].entries()) {
    const transact = async (...steps: object[]) => {
      const target = `127.0.0.1:${cluster.nodes[node]?.port}`;
      const options = {
        target,
        certificate: cluster.authority,
        secret: 'of ada',
        timeoutMs: 20_000,
      };
      const [reply] = await Array.fromAsync(
        callInJson('KeyValueService/Transact', { steps }, options),
      );
      return (reply as { readonly applied: boolean }).applied;
    };

    it(`needs read permission for every key, and write permission to change one, ${route}`, async () => {
      const own = { textKey: `cart:${node}`, ifAbsent: true, put };
      const denied = [
        [{ textKey: 'price:1', put }, 'write'],
        [{ textKey: 'price:1', delete: true }, 'write'],
        [{ textKey: 'log:1', put }, 'read'],
        // The reply is the same whether or not the condition holds.
        [{ textKey: 'other', ifAbsent: true }, 'read'],
        [{ textKey: 'other', ifPresent: true }, 'read'],
      ] as const;
      for (const [step, verb] of denied) {
        await assert.rejects(transact(own, step), {
          code: 'PERMISSION_DENIED',
          mayHaveApplied: false,
          message: new RegExp(`may not ${verb} .*"${step.textKey}"`),
        });
      }
      const check = { textKey: 'price:1', ifAbsent: true };
      assert.deepEqual([await transact(check), await transact(own, check)], [true, true]);
    });

    it(`audits each written key under an audited prefix, ${route}`, async () => {
      cluster.log.length = 0;
      await transact(
        { textKey: 'cart:plain', put },
        { textKey: 'cart:audited:put', put },
        { textKey: 'cart:audited:checked', ifAbsent: true },
        { textKey: 'cart:audited:deleted', delete: true },
      );
      const entries = cluster.log
        .filter((line) => line.startsWith('audit '))
        .map((line) => JSON.parse(line.slice('audit '.length)));
      assert.deepEqual(
        entries.map(({ user, method, key }) => `${user} ${method} ${key}`),
        ['ada Transact cart:audited:put', 'ada Transact cart:audited:deleted'],
      );
      assert.ok(!cluster.log.join().includes(put.value));
    });
  }
});
