/** A 64-bit ID keeps its digits on every route that carries JSON as text. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { TestCluster } from '../../../src/testing/index.ts';
import { runCli } from '../../support/processes.ts';

const given = '{ "id": 1234567890123456789, "price": 1.50 }';
const shown = '{"id":1234567890123456789,"price":1.5}';
let cluster: TestCluster;

function send(path: string, method = 'GET', body: string | null = null, type = 'json') {
  const headers = { 'content-type': `application/${type}` };
  return fetch(`http://${cluster.address('replica0')}${path}`, { method, body, headers });
}
const textOf = async (...request: Parameters<typeof send>) => (await send(...request)).text();

before(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
  await textOf('/v1/keys/id:0', 'PUT', 'null');
  await textOf('/v1/keys/id:1', 'PUT', given);
});
after(() => cluster.stop());

it('/put and /get', async () => {
  const echo = await textOf('/put', 'POST', `{"key": "posted", "value": ${given}}`);
  assert.equal(echo, `{"key":"posted","value":${shown}}\n`);
  assert.equal(await textOf('/v1/keys/posted'), shown);
  assert.equal(await textOf('/get?key=id:1'), `{"key":"id:1","value":${shown}}\n`);
  const forged = '{"key": "a", "value": [1234567890123456789, "\\udc001234567890123456789"]}';
  assert.match(await textOf('/put', 'POST', forged), /unpaired surrogate/);
});

it('HTTP lists and watches', async () => {
  const request = '{"prefix":"id:"}';
  const envelope = `\0\0\0\0${String.fromCharCode(request.length)}${request}`;
  const list = await textOf('/quorate.v1.KeyValueService/List', 'POST', envelope, 'connect+json');
  let events = '';
  for await (const chunk of (await send('/v1/watch?prefix=id:&current=true')).body ?? []) {
    events += Buffer.from(chunk);
    if (events.includes('isCurrent')) break;
  }
  for (const text of [list, events])
    assert.deepEqual(text.match(/(?<="json":)(null|\{.*?\})/g), ['null', shown]);
});

it('get in every output format', async () => {
  const input = 'get id:1\nget id:1 -o json\nget id:0 id:1\nget id:1 -o raw\n';
  const { stdout } = await runCli(['console', cluster.address('replica0')], { input });
  assert.deepEqual(stdout.match(/\{\\?"id.*?\}/g), [shown, shown, shown, shown]);
});
