/** What a typed client of any release sees when its certificate expires or is revoked. */
import assert from 'node:assert/strict';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { QuorateError } from '../../../src/base/quorate-error.ts';
import { userCommand } from '../../../src/cli/commands/user-command.ts';
import type { QuorateClient } from '../../../src/client/quorate-client.ts';
import { runLine } from '../cli/run-line.ts';
import { until } from '../processes.ts';
import { SecureCluster } from './secure-cluster.ts';

/** The client under test. */
export interface ClientRelease {
  readonly version: string;
  readonly load: () => Promise<{ readonly QuorateClient: typeof QuorateClient }>;
  /** A known defect: it does not resend a pending write that was refused. */
  readonly failsRefusedWrites?: boolean | undefined;
}

const refusedWriteReason = 'Write error: Stream closed with error code NGHTTP2_REFUSED_STREAM';
const hourMs = 3_600_000;
const cases = ['expired', 'revoked'].flatMap((cause) =>
  [true, false].flatMap((pipelining) =>
    [true, false].map((isReplaced) => {
      return { cause, pipelining, isReplaced, user: `${cause}-${pipelining}-${isReplaced}` };
    }),
  ),
);
type Case = (typeof cases)[number];

export function describeLapsedCertificates(release: ClientRelease): void {
  describe(`a client of ${release.version} with a lapsing certificate`, () => {
    let cluster: SecureCluster;
    before(async () => {
      await release.load();
      cluster = await SecureCluster.start((started) => {
        const usersFile = usersFileOf(started);
        writeFileSync(usersFile, cases.map(({ user }) => `user ${user} admin`).join('\n'));
        return { usersFile };
      });
    });
    after(() => cluster.stop());

    // The groups run in turn, because the load of the first can exceed the second's short timeout.
    for (const isReplaced of [true, false]) {
      const outcome = isReplaced ? 'fails no call if its file was replaced' : 'reports why';
      describe(outcome, { concurrency: true }, () => {
        for (const each of cases.filter((other) => other.isReplaced === isReplaced)) {
          it(
            `when it has ${each.cause}, with pipelining ${each.pipelining}`,
            { timeout: 60_000 },
            (context) => run(context, cluster, release, each),
          );
        }
      });
    }
  });
}

const usersFileOf = ({ folder }: SecureCluster): string => join(folder.path, 'users.txt');

async function run(
  context: TestContext,
  cluster: SecureCluster,
  { load, failsRefusedWrites }: ClientRelease,
  { cause, pipelining, isReplaced, user }: Case,
): Promise<void> {
  const nowMs = Date.now();
  const untilMs = nowMs + (cause === 'expired' ? 8_000 : hourMs);
  const certificate = cluster.issue('user', user, { fromMs: nowMs - hourMs, untilMs });
  const old = `${certificate}.old`;
  copyFileSync(certificate, old);
  const target = `quorate://127.0.0.1:${cluster.nodes[0]?.port}`;
  const timeoutMs = isReplaced ? 10_000 : 3_000;
  const options = { certificate, pipelining, timeoutMs, connectTimeoutMs: 20_000 };
  const client = await (await load()).QuorateClient.connect(target, options);
  context.after(() => client.close());
  const events = client.watch({ prefix: `${user}/last` })[Symbol.asyncIterator]();
  await events.next();
  const change = events.next();
  const put = (key: string): Promise<unknown> =>
    client.put(key, 'value').catch((error: QuorateError) => {
      if (failsRefusedWrites && error.details['reason'] === refusedWriteReason) return put(key);
      throw error;
    });
  let isOver = false;
  const writers = Array.from({ length: isReplaced ? 8 : 1 }, async (_, index) => {
    // The pause leaves CPU time for the other cases to connect.
    for (; !isOver; await sleep(10)) await put(`${user}/${index}`);
  });
  const lapse = async (): Promise<void> => {
    if (isReplaced)
      cluster.issue('user', user, { fromMs: nowMs - 60_000, untilMs: nowMs + hourMs });
    if (cause === 'revoked')
      await runLine([userCommand], `user revoke ${old} --users ${usersFileOf(cluster)}`);
    const stale = cluster.client({ certificate: old });
    const isRejected = () =>
      stale.get('key').then(
        () => false,
        ({ code }) => code === 'UNAUTHENTICATED',
      );
    await until('the old certificate is rejected', isRejected, 20_000);
  };
  if (isReplaced) {
    const written = lapse().then(() => put(`${user}/last`));
    const stop = () => {
      isOver = true;
    };
    await Promise.all([...writers, written.finally(stop)]);
    return assert.equal((await change).value?.type, 'put');
  }
  const message = new RegExp(cause);
  await Promise.all([
    lapse(),
    assert.rejects(change, { code: 'UNAUTHENTICATED', message }),
    assert.rejects(Promise.all(writers), {
      code: 'UNAUTHENTICATED',
      message,
      mayHaveApplied: false,
    }),
  ]);
}
