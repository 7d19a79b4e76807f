/** Runs the examples against a cluster with TLS and users, with right and wrong settings. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { TestContext } from 'node:test';
import { userEnvironment } from '../../support/cli/installation.ts';
import { until } from '../../support/processes.ts';
import { JobsProgram, type ProgramCommand } from './jobs-program.ts';
import { LockHolders } from './lock-holders.ts';
import { SecuredCluster, serverName } from './secured-cluster.ts';

interface Examples {
  readonly jobs: ProgramCommand;
  readonly lock: ProgramCommand;
  readonly pipeline?: ProgramCommand;
}

export async function checkSecuredFailover(
  context: TestContext,
  { jobs, lock, pipeline }: Examples,
): Promise<void> {
  const cluster = await startSecured(context);
  const { addresses, withToken, withCertificate } = cluster;
  for (const address of addresses) {
    const env = { ...withCertificate, QUORATE_TLS_SERVER_NAME: serverName };
    const { code, output } = await runOnce({ ...lock, env }, [address]);
    assert.equal(code, 0, output);
  }

  using program = new JobsProgram({ ...jobs, env: withToken }, addresses);
  using holders = new LockHolders(cluster);
  const reaches = (holder: string, ...states: readonly string[]) =>
    until(`${holder} is ${states}`, () => states.includes(holders.stateOf(holder) ?? ''), 60_000);
  holders.start('first', { ...lock, env: withToken });
  holders.start('second', { ...lock, env: withCertificate });
  program.submit('before');
  await program.settle();
  // The hold is longer than the lock's TTL, so it needs renewals after the kill.
  holders.hold('first', 7);
  await reaches('first', 'working');
  holders.hold('second', 0);
  await reaches('second', 'waiting');

  for (let job = 0; job < 20; job++) program.submit(`during-${job}`);
  await until('a job is counted', () => program.linesStarting('count ').length > 1, 60_000);
  await cluster.kill('replica0');
  program.submit('after');
  await program.settle();
  await reaches('second', 'done', 'lost');
  assert.deepEqual(
    holders.events().flatMap(({ holder, type }) => (type === 'working' ? holder : [])),
    ['first', 'second'],
  );
  assert.deepEqual([holders.stateOf('first'), holders.stateOf('second')], ['done', 'done']);
  if (pipeline !== undefined) {
    const { output } = await runOnce({ ...pipeline, env: withToken }, addresses);
    assert.match(output, /^example\/words\/0 1$/m);
  }
  const unknown = program.linesStarting('count unknown').length;
  context.diagnostic(`${program.jobs.length} jobs appended once each; ${unknown} counts unknown`);

  // Programs that have connected keep retrying, and say why.
  await Promise.all(cluster.names.map((name) => cluster.kill(name)));
  const retries = () => program.linesStarting('').filter((line) => line.includes('is retried'));
  const before = retries().length;
  await until('the watch logs its failures', () => retries().length > before, 60_000);
  await program.finish();
}

export async function checkMistakes(context: TestContext, examples: Examples): Promise<void> {
  const cluster = await startSecured(context);
  const { addresses, withToken, withCertificate } = cluster;
  await cluster.run('certificates', '--directory=other');
  const withFile = (file: string) => ({ ...withToken, QUORATE_CERTIFICATE: cluster.path(file) });
  const userPem = readFileSync(withCertificate.QUORATE_CERTIFICATE);
  const notANode = createSecureServer({ key: userPem, cert: userPem });
  context.after(() => notANode.close());
  await once(notANode.listen(0, '127.0.0.1'), 'listening');

  const mistakes: readonly (readonly [NodeJS.ProcessEnv, RegExp, addresses?: string[]])[] = [
    [{}, /no node responds; check the addresses and TLS settings/],
    [{ QUORATE_SECRET: withToken.QUORATE_SECRET }, /needs TLS/],
    [withFile('missing.crt'), /no such file.*missing\.crt|missing\.crt: no such file/i],
    [withFile('users.txt'), /users\.txt has no certificate/],
    [withFile('other/authority.crt'), /no node responds.*(VERIFY_FAILED|unknown authority)/],
    [
      { ...withToken, QUORATE_TLS_SERVER_NAME: 'shop.quorate.internal' },
      /no node responds.*verif/i,
    ],
    [{ ...withToken, QUORATE_SECRET: 'wrong' }, /unauthenticated/i],
    [{ ...withToken, QUORATE_SECRET: '' }, /unauthenticated/i],
    // A user who has the server name as their own name cannot pass for a node.
    [
      { ...withToken, QUORATE_TLS_SERVER_NAME: serverName },
      /no node responds.*(purpose|x509)/,
      [`127.0.0.1:${(notANode.address() as AddressInfo).port}`],
    ],
  ];
  for (const command of [examples.jobs, examples.lock, examples.pipeline]) {
    if (command === undefined) continue;
    const checks = mistakes.map(async ([env, cause, targets = addresses]) => {
      const { code, output } = await runOnce({ ...command, env }, targets);
      assert.match(output, cause);
      assert.equal(code, 1, output);
      assert.ok(!output.includes(withToken.QUORATE_SECRET), 'the output omits the API token');
    });
    await Promise.all(checks);
  }
}

async function startSecured(context: TestContext): Promise<SecuredCluster> {
  const cluster = new SecuredCluster();
  context.after(() => cluster.stop());
  await cluster.start();
  return cluster;
}

/** Runs an example with the input `0`, which each of them accepts. */
function runOnce(
  { program, args, cwd, env }: ProgramCommand,
  addresses: readonly string[],
): Promise<{ readonly code: number | null; readonly output: string }> {
  const options = { cwd, env: { ...userEnvironment, ...env }, timeout: 60_000 };
  return new Promise((resolve) => {
    const child = execFile(program, [...args, ...addresses], options, (_, stdout, stderr) =>
      resolve({ code: child.exitCode, output: stdout + stderr }),
    );
    child.stdin?.on('error', () => undefined).end('0\n');
  });
}
