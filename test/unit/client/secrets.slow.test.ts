/** Passes random secrets through every input that accepts one, and searches all output for them. */
import assert from 'node:assert/strict';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { subscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { inspect } from 'node:util';
import { allCommands } from '../../../src/cli/all-commands.ts';
import {
  type ConnectOptions,
  QuorateClient,
  QuorateError,
  text,
} from '../../../src/client/index.ts';
import { SystemClock } from '../../../src/runtime/system-clock.ts';
import { CertificateFolder } from '../../../src/tls/certificate-folder.ts';
import { hashOf, makeSecret } from '../../../src/tls/secret.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { runLine } from '../../support/cli/run-line.ts';
import {
  CliProcess,
  freePorts,
  startNode,
  temporaryFolder,
  writeReplicas,
} from '../../support/processes.ts';
import { SeededRandom } from '../../support/simulated-time.ts';

const random = new SeededRandom(45);
const draw = (alphabet: string, length: number): string =>
  Array.from({ length }, () => random.pick([...alphabet])).join('');

/** A password that does not look random, with a character that is reserved in URLs. */
const password = (reserved: string): string =>
  [draw('ghjkqvwxz', 8), draw('ghjkqvwxz', 8)].join(reserved);

/** Tokens as `quorate user add`, `openssl rand -base64` and `openssl rand -hex` make them. */
const tokens = (): readonly string[] => [
  makeSecret(random),
  `-${makeSecret(random).slice(1)}`,
  Buffer.from(makeSecret(random), 'base64url').toString('base64'),
  draw('0123456789abcdef', 48),
];
const valid = [...tokens(), ...[...'@:/?#&=%+,"'].map(password)];
const unknown = [...tokens(), ...[...'@:/?&,'].map(password)];
const unsendable = [...'\n\r\t\0é€'].map(password);

const folder = temporaryFolder();
const certificate = join(folder.path, 'authority.crt');
const nodeFile = join(folder.path, 'nodes', 'replica0.pem');
const traces: unknown[] = [];
let node: CliProcess;
let address: string;

before(async () => {
  const [port = 0] = await freePorts(1);
  address = `127.0.0.1:${port}`;
  const machine = { clock: new SystemClock(), random };
  const nodes = [{ name: 'replica0', host: '127.0.0.1', port }];
  new CertificateFolder(machine, folder.path, 'quorate').complete(nodes, ['u0']);
  const users = valid.map((secret, index) => `user u${index} admin sha256:${hashOf(secret)}`);
  node = await startNode({
    name: 'replica0',
    port,
    replicasFile: writeReplicas(folder.path, [port]),
    args: [
      ...['--certificate', nodeFile, '--users', fileWith(users.join('\n'), 'users.txt')],
      ...['--replication-factor', '1', '--workers', '1', '--log-level', 'debug'],
    ],
    env: { GRPC_TRACE: 'server_call', GRPC_VERBOSITY: 'DEBUG' },
  });
  for (const name of ['call:start', 'attempt:error', 'call:end']) {
    subscribe(`quorate:${name}`, (event) => traces.push(event));
  }
});
after(async () => {
  await node.kill();
  folder.remove();
});

function fileWith(content: string, name = 'input'): string {
  const path = join(folder.path, name);
  writeFileSync(path, content);
  return path;
}

/** Fails if the output shows six consecutive characters of a secret, in any case. */
function assertHidden(output: unknown, ...secrets: readonly string[]): void {
  const everything = { depth: 10, showHidden: true, getters: true, maxStringLength: null };
  const shown = inspect(output, { ...everything, maxArrayLength: null });
  const searched = shown.toLowerCase();
  const spellings = secrets.flatMap((secret) => {
    const bytes = Buffer.from(secret);
    const inspected = bytes.subarray(0, 3).toString('hex').replace(/..\B/g, '$& ');
    const pieces = Array.from({ length: secret.length - 5 }, (_, at) => secret.slice(at, at + 6));
    return [...pieces, inspected, bytes.toString('base64')];
  });
  for (const spelling of spellings) {
    assert.ok(!searched.includes(spelling.toLowerCase()), `${spelling} is in ${shown}`);
  }
}

/** Connects and makes a call. @returns the error, if any, after checking all that is observable. */
async function connectWith(
  secret: string,
  target: string,
  options: unknown = { certificate },
): Promise<QuorateError | undefined> {
  try {
    await using client = await QuorateClient.connect(target, options as ConnectOptions);
    await client.put('k', 'v', { timeoutMs: 10_000 });
    assertHidden([client, client.view(text)], secret);
    return undefined;
  } catch (error: unknown) {
    if (!(error instanceof QuorateError)) throw error;
    assertHidden(error, secret);
    return error;
  }
}

/** Runs a command. @returns its exit code or error code, after checking its output. */
async function run(
  secret: string,
  line: string,
  settings: Record<string, string> = {},
): Promise<number | string> {
  const outcome = await runLine(allCommands, line, { certificate, ...settings }).catch(
    (error: QuorateError) => error,
  );
  // The command line prints only the message of a usage error.
  assertHidden(outcome.code === 'CONFIGURATION' ? String(outcome) : outcome, secret);
  return outcome.code;
}

describe('the typed client', () => {
  it('accepts a token in every spelling', async () => {
    for (const secret of valid) {
      const encoded = encodeURIComponent(secret);
      const outcomes = await Promise.all([
        connectWith(secret, `quorate://shop@example.com:${encoded}@${address}`),
        connectWith(secret, `shop%40example.com:${encoded}%0A@${address}`),
        connectWith(secret, `quorate://${address}?secret=${encoded}`),
        connectWith(secret, address, { certificate, secret: `${secret}\r\n` }),
        /[?%]/.test(secret) ? undefined : connectWith(secret, `quorate://u:${secret}@${address}`),
      ]);
      assert.deepEqual(outcomes.filter(Boolean), []);
    }
  });

  it('says that a token is wrong or missing', async () => {
    const options = { certificate, connectTimeoutMs: 2_000 };
    const [missing, ...wrong] = await Promise.all([
      connectWith(makeSecret(random), address, options),
      ...unknown.map((secret) => connectWith(secret, address, { ...options, secret })),
    ]);
    assert.match(String(missing), /authentication required/);
    for (const error of wrong) {
      assert.deepEqual(
        [error?.code, error?.message],
        ['UNAUTHENTICATED', 'invalid API token (secret)'],
      );
    }
  });

  it('rejects a malformed connection string without echoing it', async () => {
    for (const secret of [...valid, ...unknown, ...unsendable]) {
      for (const target of [
        `quorates://u:${secret}@${address}`,
        `quorate:/u:${secret}@${address}`,
        `zookeeper://u:${secret}@${address}/root`,
        `quorate://${encodeURIComponent(secret)}@${address}`,
        `quorate://u:${secret}`,
        `quorate://u:${secret}@`,
        `quorate://u:${secret}@${address},`,
        `quorate://u:${secret}%40${address}`,
        `quorate://u:${secret}@${address}?timeout=soon`,
        `quorate://${address}?token=${secret}`,
        `quorate://${address}/secret=${secret}`,
        `quorate://${address}?timeout=1s?secret=${secret}`,
        `quorate://${address}?consistency=one;secret=${secret}`,
        `${address}/x?secret=${secret}`,
      ]) {
        assert.equal((await connectWith(secret, target))?.code, 'CONFIGURATION', target);
      }
    }
  });

  it('rejects malformed options without echoing them', async () => {
    const rejects = async (secret: string, options: unknown): Promise<void> =>
      assert.equal((await connectWith(secret, address, options))?.code, 'INVALID_ARGUMENT');
    for (const secret of unsendable) await rejects(secret, { certificate, secret });
    for (const secret of valid) {
      for (const name of ['secret', 'tlsKey']) {
        for (const value of [Buffer.from(secret), [secret], { secret }]) {
          const isPem = name === 'tlsKey' && Buffer.isBuffer(value);
          const error = await connectWith(secret, address, { certificate, [name]: value });
          assert.equal(error?.code, isPem ? 'CONFIGURATION' : 'INVALID_ARGUMENT');
        }
      }
      await rejects(secret, { password: secret });
    }
    for (const secret of tokens()) {
      await rejects(secret, secret);
      assert.equal((await connectWith(secret, secret))?.code, 'CONFIGURATION');
    }
  });

  it('takes a certificate, key and CA as PEM text or bytes', async () => {
    const { authority, own, key, line } = pemParts();
    for (const spell of [String, (pem: string) => new TextEncoder().encode(pem)]) {
      for (const options of [
        { certificate: spell(authority) },
        { tlsCa: spell(authority.replaceAll('\n', '\r\n')) },
        { certificate: spell(own + key + authority) },
        { certificate: spell(own), tlsKey: spell(key), tlsCa: spell(authority) },
        { certificate: fileWith(own), tlsKey: spell(key), tlsCa: certificate },
      ]) {
        assert.equal(await connectWith(line, address, { ...options, secret: valid[0] }), undefined);
      }
    }
  });

  it('keeps its own copy of PEM bytes', async () => {
    const bytes = readFileSync(certificate);
    const connecting = QuorateClient.connect(address, { certificate: bytes, secret: valid[0] });
    bytes.fill(0);
    await (await connecting).close();
  });

  it('does not echo an unusable private key', async () => {
    const { key, line } = pemParts();
    const body = key.split('\n').slice(1, -2);
    for (const pem of [
      key,
      key.slice(0, -30),
      key.replaceAll('\n', '\\n'),
      body.join('\n'),
      body.join(''),
      btoa(key),
    ]) {
      for (const name of ['certificate', 'tlsKey', 'tlsCa']) {
        for (const value of [pem, Buffer.from(pem)]) {
          const error = await connectWith(line, address, { certificate, [name]: value });
          assert.equal(error?.code, 'CONFIGURATION');
          assert.match(error.message, new RegExp(`the ${name} option`));
        }
      }
    }
  });
});

/** The PEM blocks of the cluster's CA and of a user, and one line of the user's private key. */
function pemParts() {
  const authority = readFileSync(certificate, 'utf8');
  const user = readFileSync(join(folder.path, 'users', 'u0.pem'), 'utf8');
  const key = String(createPrivateKey(user).export({ type: 'pkcs8', format: 'pem' }));
  return { authority, own: String(new X509Certificate(user)), key, line: key.split('\n')[1] ?? '' };
}

describe('the command line', () => {
  const sources: readonly ((secret: string) => Promise<number | string>)[] = [
    (secret) => run(secret, `put k v -s ${address} --timeout 10s --secret=${secret}`),
    (secret) => run(secret, `put k v -s ${address} --timeout 10s`, { secret: `${secret}\n` }),
    (secret) => {
      const config = fileWith(JSON.stringify({ secret, server: address, timeout: '10s' }));
      return run(secret, `put k v --config ${config}`);
    },
  ];

  it('takes a token from a flag, a variable or a config file', async () => {
    for (const source of sources) {
      for (const secret of valid) assert.equal(await source(secret), 0);
      for (const secret of unknown) assert.equal(await source(secret), 'UNAUTHENTICATED');
      for (const secret of unsendable) assert.equal(await source(secret), 'CONFIGURATION');
    }
  });

  it('takes a token that starts with a dash', async () => {
    const secret = valid[1] ?? '';
    assert.equal(await run(secret, `put k v -s ${address} --timeout 10s --secret ${secret}`), 0);
  });

  it('rejects credentials in an address or a malformed file without echoing them', async () => {
    for (const secret of [...valid, ...unsendable]) {
      for (const line of [
        () => `status -s quorate://u:${secret}@${address}`,
        () => `status -s https://u:${secret}@${address}`,
        () => `status -s ${address}?secret=${secret}`,
        () => `status --zookeeper u:${secret}@${address}`,
        () => `console u:${secret}@${address}`,
        () => `replica n 1 --zookeeper u:${secret}@${address}`,
        () => `replica n 1 --zookeeper-auth=${secret.replaceAll(':', '')}`,
        () => `status --token=${secret}`,
        () => `status --config ${fileWith(`{"secret": ${secret}}`)}`,
        () => `status --config ${fileWith(`{"secret": "${secret}`)}`,
        () => `status --config ${fileWith(JSON.stringify({ secret: [secret] }))}`,
        () => `user list --users ${fileWith(`user ada admin ${secret}`)}`,
        () => `user list --users ${fileWith(`user ada admin sha256:${secret}`)}`,
      ]) {
        assert.equal(await run(secret, line()), 'CONFIGURATION', line());
      }
    }
  });

  it('does not echo a token or a token file that is in the wrong place', async () => {
    for (const secret of Array.from({ length: 5 }, tokens).flat()) {
      for (const line of [
        () => `status ${secret}`,
        () => `status --secret= ${secret}`,
        () => `status --timeout=${secret}`,
        () => `status --config ${fileWith(`${secret}\n`)}`,
        () => `user list --users ${fileWith(`${secret}\n`)}`,
        () => `user list --users ${fileWith(`user ada ${secret}\n`)}`,
        () => `user remove --users ${fileWith('')} -- ${secret}`,
      ]) {
        assert.equal(await run(secret, line()), 'CONFIGURATION', line());
      }
    }
  });
});

describe('a node', () => {
  const basic = (credentials: string): string =>
    `Basic ${Buffer.from(credentials).toString('base64')}`;
  const malformed = (secret: string): readonly string[] => [
    secret,
    `Token ${secret}`,
    `Bearer ${secret} é`,
    `Basic ${secret}`,
    basic(`${secret}:`),
  ];

  async function overHttp1(authorization: string): Promise<string> {
    const [host, port] = address.split(':');
    const socket = connectTls({ host, port: Number(port), ca: readFileSync(certificate) });
    const headers = `Host: ${address}\r\nConnection: close\r\nAuthorization: ${authorization}`;
    socket.write(`GET /v1/keys/k HTTP/1.1\r\n${headers}\r\n\r\n`, 'latin1');
    return Buffer.concat(await socket.toArray()).toString();
  }

  it('does not echo an HTTP Authorization header', async () => {
    for (const [index, secret] of valid.entries()) {
      assert.match(await overHttp1(basic(`u${index}:${secret}\n`)), /^HTTP\/1.1 (200|404)/);
    }
    for (const secret of [...unknown, ...unsendable]) {
      const headers = [`Bearer ${secret}`, ...malformed(secret)];
      for (const response of await Promise.all(headers.map(overHttp1))) {
        assert.match(response, /^HTTP\/1.1 40[01]/);
        assertHidden(response, secret);
      }
    }
  });

  it('does not echo gRPC authorization metadata', async (test) => {
    const session = connectHttp2(`https://${address}`, { ca: readFileSync(certificate) });
    test.after(() => session.destroy());
    for (const { path } of [methods.describeCluster, methods.list]) {
      for (const secret of unknown) {
        for (const authorization of malformed(secret)) {
          const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
          const stream = session.request({ ...headers, te: 'trailers', authorization });
          const response: Record<string, unknown> = {};
          for (const event of ['response', 'trailers']) {
            stream.on(event, (received) => Object.assign(response, received));
          }
          await once(stream.end(Buffer.alloc(5)).resume(), 'close');
          assert.equal(response['grpc-status'], '16');
          assertHidden(response, secret);
        }
      }
    }
  });

  it('does not log its ZooKeeper credentials', async (test) => {
    const secret = password(':');
    const [port = 0, zookeeperPort] = await freePorts(2);
    let attempts = 0;
    const zookeeper = createServer((socket) => socket.destroy()).listen(zookeeperPort, '127.0.0.1');
    zookeeper.on('connection', () => attempts++);
    test.after(() => zookeeper.close());
    const args = ['replica', 'replica0', String(port), writeReplicas(folder.path, [port], 'other')];
    const other = new CliProcess([...args, '--zookeeper', `127.0.0.1:${zookeeperPort}`], {
      env: { QUORATE_ZOOKEEPER_AUTH: `quorate:${secret}\n`, QUORATE_LOG_LEVEL: 'debug' },
    });
    test.after(() => other.kill());
    await other.until('a failed connection to ZooKeeper', () => attempts > 1);
    assertHidden([other.stdout, other.stderr], secret);
  });

  it("leaks no credentials into its log or the client's traces", () => {
    assert.match(node.stderr, /refused/);
    assert.notEqual(traces.length, 0);
    // The digits of a duration can match a part of a hexadecimal token.
    const untimed = traces.map((event) => ({ ...Object(event), durationMs: undefined }));
    assertHidden([node.stdout, node.stderr, untimed], ...valid, ...unknown, ...unsendable);
  });
});
