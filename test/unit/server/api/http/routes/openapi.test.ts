/** Tests the generated /openapi.json. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { Validator } from '@seriousme/openapi-schema-validator';
import { methods } from '../../../../../../src/wire/schema/methods.ts';
import { HttpTestServer } from '../../../../../support/network/http-test-server.ts';

const api = new HttpTestServer();
before(() => api.start());
after(() => api.stop());

type Json = { readonly [name: string]: Json } & readonly Json[];

const read = async () => (await (await api.fetch('/openapi.json')).json()) as Json;

it('is valid OpenAPI 3.1', async () => {
  const validator = new Validator();
  const { valid, errors } = await validator.validate(await read());
  assert.ok(valid, JSON.stringify(errors, undefined, 2));
  assert.equal(validator.version, '3.1');
});

it('includes every unary method and the key routes', async () => {
  const { paths } = await read();
  const unary = Object.values(methods).filter(
    (each) => !each.requestStream && !each.responseStream,
  );
  for (const { path } of unary) assert.ok(paths?.[path]?.['post'], path);
  assert.deepEqual(Object.keys(paths?.['/v1/keys/{key}'] ?? {}), ['get', 'put', 'patch', 'delete']);
});

it('takes descriptions from .proto comments', async () => {
  const { paths, components } = await read();
  const put = paths?.['/quorate.v1.KeyValueService/Put']?.['post'];
  assert.equal(put?.['summary'], 'Stores a value under a key.');
  const schemas = components?.['schemas'];
  const consistency = schemas?.['GetRequest']?.['properties']?.['consistency'];
  assert.match(String(consistency?.['description']), /Defaults to QUORUM/);
  // Nested enums and messages have different SourceCodeInfo paths.
  const state = schemas?.['ReplicaReport.State'];
  assert.match(String(state?.['description']), /`STATE_DOWN`: The replica was unreachable/);
  const undescribed = Object.entries(schemas ?? {})
    .filter(([name]) => name !== 'Error')
    .filter(([, schema]) => String(schema['description'] ?? '').trim() === '');
  assert.deepEqual(undescribed, []);
});

it('maps a protobuf oneof to oneOf', async () => {
  const { components } = await read();
  const required = ['key', 'textKey', 'rawKey'].map((name) => ({ required: [name] }));
  assert.deepEqual(components?.['schemas']?.['GetRequest']?.['allOf'], [{ oneOf: required }]);
});

it('gives generated clients authentication, conditions and response bodies', async () => {
  const { paths, components } = await read();
  assert.equal(components?.['securitySchemes']?.['bearer']?.['scheme'], 'bearer');
  for (const [path, operations] of Object.entries(paths ?? {})) {
    for (const { responses } of Object.values(operations)) {
      if (responses?.['200'] !== undefined) assert.ok(responses['200']['content'], path);
    }
  }
  const parameters = paths?.['/v1/keys/{key}']?.['put']?.['parameters'] ?? assert.fail();
  assert.deepEqual(
    parameters.map(({ name }) => name),
    ['key', 'consistency', 'ttl', 'expire-time', 'If-Match', 'If-None-Match'],
  );
  for (const ttl of ['3600s', '500ms', '1.5h', '1h30m']) {
    assert.match(ttl, new RegExp(String(parameters[2]?.['schema']?.['pattern'])));
    assert.equal((await api.fetch(`/v1/keys/a?ttl=${ttl}`, { method: 'PUT' })).status, 204);
  }
});
