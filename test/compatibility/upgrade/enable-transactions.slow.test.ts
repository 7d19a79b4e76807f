import assert from 'node:assert/strict';
import { it } from 'node:test';
import { runCli } from '../../support/processes.ts';
import { GoldenFixture } from './golden-fixture.ts';

it('refuses transactions on the data of 2.0.0 until an operator confirms enabling them', async (context) => {
  const fixture = new GoldenFixture(context, 'format-5-2.0.0');
  await fixture.start('data');
  const run = (line: string) =>
    runCli([...line.split(' '), '--server', fixture.address, '--timeout', '20s']);
  const expect = async (line: string, expectedCode: number, output: RegExp) => {
    const { code, stdout, stderr } = await run(line);
    assert.match(stdout + stderr, output);
    assert.equal(code, expectedCode, line);
  };
  const states = () =>
    Promise.all(
      fixture.clients.map(async (client) => (await client.describeCluster()).transactionsEnabled),
    );
  const transact = 'transact {"steps":[{"textKey":"new","ifAbsent":true,"put":{"value":"x"}}]}';
  const enable = 'ring enable-transactions';

  await expect(transact, 4, /UNIMPLEMENTED: .*run quorate ring enable-transactions/);
  await expect(
    'ring status',
    0,
    /^epoch 6: no change is under way\n.*transactions are not enabled/,
  );
  await expect(enable, 0, /cannot be undone.*\n.*enable-transactions --commit no-rollback\n$/);
  await expect(`${enable} --commit yes`, 4, /has the ID no-rollback/);
  await expect(`${enable} --commit no-rollback --without replica3`, 4, /needs every node/);
  assert.deepEqual(await states(), [false, false, false, false]);

  await expect(`${enable} --commit no-rollback`, 0, /^transactions are enabled\n$/);
  assert.deepEqual(await states(), [true, true, true, true]);
  await expect(transact, 0, /^stored new at /);
  await expect('ring status', 0, /^epoch 6: no change is under way\n.*transactions are enabled\n$/);
  await expect('ring -o json', 0, /"transactionsEnabled":true/);
  for (const again of [enable, `${enable} --commit no-rollback`])
    await expect(again, 0, /^transactions are enabled\n$/);
});
