/** Programs of a service that has installed `quorate` or `quorate-client`, by file name. */
export function consumerPrograms(name: string): Readonly<Record<string, string>> {
  const exported = {
    [name]: 'QuorateClient',
    [`${name}/client`]: 'QuorateError',
    [`${name}/express-session`]: 'sessionStore',
    [`${name}/express-rate-limit`]: 'rateLimitStore',
    [`${name}/keyv`]: 'keyvStore',
    [`${name}/node-cron`]: 'runCoordinator',
    [`${name}/unstorage`]: 'unstorageDriver',
    [`${name}/grpc`]: 'GetRequest',
  };
  const lines = (format: (path: string, symbol: string) => string): string =>
    Object.entries(exported)
      .map(([path, symbol]) => format(path, symbol))
      .join('\n');
  const imports = lines((path, symbol) => `import { ${symbol} } from '${path}';`);
  const requires = lines((path, symbol) => `const { ${symbol} } = require('${path}');`);
  const commonJs = `const assert = require('node:assert/strict');\n${requires}\n${useClient}`;
  return {
    'service.mjs': `
      import assert from 'node:assert/strict';
      import { createRequire } from 'node:module';
      ${imports}
      ${useClient}
      assert.equal(createRequire(import.meta.url)('${name}').QuorateError, QuorateError);
      console.log(await useClient(process.env.TARGET));`,
    'proto-files.cjs': `
      const { dirname, join } = require('node:path');
      const root = dirname(require.resolve('${name}/package.json'));
      const includeDirs = [join(root, 'proto'), join(root, 'third_party')];
      const files = ['quorate/v1/key_value.proto', 'quorate/v1/cluster.proto', 'google/rpc/error_details.proto'];
      const definition = require('@grpc/proto-loader').loadSync(files, { includeDirs });
      console.log(definition['quorate.v1.KeyValueService'].Put.path);`,
    'service.cjs': `${commonJs}\nuseClient(process.env.TARGET).then(console.log);`,
    'service.test.js': `${commonJs}\ntest('client', () => useClient(process.env.TARGET), 60000);`,
    'typed.ts': imports + typedUse,
    'typed-module.mts': imports + typedUse,
    ...(name === 'quorate' && { 'cluster.test.js': testClusterUse }),
  };
}

const useClient = `
async function useClient(target) {
  const client = await QuorateClient.connect(target, { timeoutMs: 20000 });
  const id = 'id' + process.pid;
  try {
    await client.put(id, { list: [1] }, { ttlMs: 600000 });
    assert.deepEqual(await client.get(id), { list: [1] });
    await client.put(Buffer.from(id), Uint8Array.of(255));
    assert.deepEqual([...(await client.lock(id, () => client.get(id)))], [255]);
    await assert.rejects(client.get(''), QuorateError);

    await keyvStore(client).set(id, 'keyv');
    assert.equal(await keyvStore(client).get(id), 'keyv');
    await unstorageDriver(client, 'storage:').setItem(id, 'item');
    assert.equal(await unstorageDriver(client, 'storage:').getItem(id), 'item');
    assert.equal((await rateLimitStore(client).increment(id)).totalHits, 1);
    const sessions = sessionStore({ Store: class {} }, client);
    await new Promise((done) => sessions.set(id, { cookie: {}, user: 'ada' }, done));
    const session = await new Promise((done) => sessions.get(id, (_, found) => done(found)));
    assert.equal(session.user, 'ada');
    const cron = runCoordinator(client);
    assert.equal(await cron.shouldRun(id, 60000), true);
    assert.equal(GetRequest.fromPartial({ explain: true }).explain, true);
    return 'done';
  } finally {
    await client.close();
  }
}`;

const typedUse = `
export async function main(): Promise<string> {
  const client = await QuorateClient.connect('quorate://127.0.0.1:9090');
  sessionStore({ Store: class {} }, client);
  for (const adapt of [rateLimitStore, keyvStore, runCoordinator, unstorageDriver]) adapt(client);
  // @ts-expect-error The declarations must not degrade to any.
  await client.get('key', { consistency: 'MOST' });
  return (await client.put('key', 'value')).version;
}`;

const testClusterUse = `
const { QuorateClient } = require('quorate');
const { TestCluster } = require('quorate/testing');

test.each([{}, { dataDirectory: __dirname + '/test-data' }])('TestCluster %j', async (options) => {
  const cluster = await TestCluster.start({ nodes: 3, ...options });
  try {
    const client = await cluster.connect({ timeoutMs: 20000 });
    expect(client).toBeInstanceOf(QuorateClient);
    await client.put('key', { n: 1 }, { ifAbsent: true });
    await cluster.restart('replica0');
    await cluster.kill('replica1');
    expect(await client.get('key')).toStrictEqual({ n: 1 });
    const response = await fetch('http://' + cluster.address('replica0') + '/v1/keys/key');
    expect(await response.json()).toEqual({ n: 1 });
  } finally {
    await cluster.stop();
  }
}, 60000);`;
