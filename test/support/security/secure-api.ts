import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { Channel } from '../../../src/client/transport/channel.ts';
import { Revocations } from '../../../src/config/revocations.ts';
import { parseUsers } from '../../../src/config/users-file.ts';
import type { Clock } from '../../../src/runtime/clock.ts';
import { silentLogger as logger } from '../../../src/runtime/logger.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../../src/runtime/system-random.ts';
import { ApiServer } from '../../../src/server/api/api-server.ts';
import { Users } from '../../../src/server/api/auth/users.ts';
import type { Handlers, StreamContext } from '../../../src/server/api/request/engine.ts';
import { TrafficSampler } from '../../../src/server/traffic/traffic-sampler.ts';
import { readIdentity } from '../../../src/tls/identity-files.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { SingleReplicaEngine } from '../network/http-test-server.ts';
import { temporaryFolder } from '../processes.ts';
import { ClusterCertificates } from './cluster-certificates.ts';

const hexRequests = {
  list: '',
  watch: '',
  acquire: '0a016c',
  listEntries: '',
  snapshot: '',
  exportEntries: '',
  sampleTraffic: '',
};

/** A valid request of each server-streaming method. */
export const streamRequests = Object.entries(hexRequests).map(([name, hex]) => ({
  path: methods[name as keyof typeof hexRequests].path,
  request: Buffer.from(hex, 'hex'),
}));

/** An engine whose server streams send nothing and end normally when they are cancelled. */
class IdleStreamsEngine extends SingleReplicaEngine {
  openStreams = 0;

  override get handlers(): Handlers {
    const names = Object.entries(methods).filter(
      ([, each]) => each.responseStream && !each.requestStream,
    );
    const handle = (_: unknown, context: StreamContext) => this.#idle(context);
    return { ...super.handlers, ...Object.fromEntries(names.map(([name]) => [name, handle])) };
  }

  async *#idle({ onCancel }: StreamContext): AsyncIterable<never> {
    this.openStreams++;
    await new Promise<void>((resolve) => onCancel?.(resolve));
    this.openStreams--;
    yield* [];
  }
}

function usersOf(text: string): Users {
  return new Users(parseUsers(text, ''), 'quorate', new Revocations(text));
}

/** Starts an API server with TLS, and connects to it as the admin `tester`. */
export async function startSecureApi(context: TestContext, processes: number) {
  const folder = temporaryFolder();
  const certificates = new ClusterCertificates(folder.path);
  const identity = { current: readIdentity({ certificate: certificates.node('replica0') }) };
  const users = { current: usersOf('user tester admin') };
  let offsetMs = 0;
  const clock: Clock = new SystemClock(() => offsetMs);
  const engine = new IdleStreamsEngine();
  const server = new ApiServer(
    {
      clock,
      transportClock: clock,
      logger,
      random: new SystemRandom(),
      engine,
      traffic: new TrafficSampler(clock),
      joinError: () => undefined,
    },
    { hosts: [], tls: { identity, isRequired: true }, users, processes },
  );
  const address = `127.0.0.1:${await server.listen('127.0.0.1', 0)}`;
  const certificate = certificates.client();
  const channel = new Channel(address, { certificate });
  context.after(() => {
    channel.close();
    server.kill();
    folder.remove();
  });
  return {
    address,
    certificate,
    channel,
    engine,
    setUsers: (text: string): void => {
      users.current = usersOf(text);
    },
    /** Moves the server's clock, but not that of the TLS handshake, past the certificate's expiry. */
    expire: (sinceMs = 86_400_000): void => {
      const { validTo } = new X509Certificate(readFileSync(certificate));
      offsetMs += Date.parse(validTo) + sinceMs - clock.realtimeMs();
    },
  };
}

export type SecureApi = Awaited<ReturnType<typeof startSecureApi>>;
