import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { credentials, type ServiceConfig } from '@grpc/grpc-js';
import {
  GetRequest,
  type GetResponse,
  KeyValueServiceClient,
} from '../../../generated/quorate/v1/key_value.ts';
import { TestCluster } from '../../../src/testing/index.ts';
import { methods } from '../../../src/wire/schema/methods.ts';
import { checkout } from '../../support/cli/installation.ts';

const config = readFileSync(join(checkout, 'deploy/grpc/service-config.json'), 'utf8');

describe('the gRPC service config', () => {
  it('has the retries and timeouts that the method table implies', () => {
    const configured = (JSON.parse(config) as ServiceConfig).methodConfig.flatMap(
      ({ name, retryPolicy, hedgingPolicy, timeout }) =>
        name.map(({ service, method }) => [
          `/${service}/${method}`,
          { isRetried: Boolean(retryPolicy ?? hedgingPolicy), hasTimeout: timeout !== undefined },
        ]),
    );
    const expected = Object.values(methods)
      .filter(({ needsCluster, retry }) => needsCluster || retry !== 'none')
      .map(({ path, retry, responseStream }) => [
        path,
        { isRetried: retry !== 'none', hasTimeout: !responseStream },
      ]);
    assert.deepEqual(configured.sort(), expected.sort());
  });

  it('balances reads and retries those that reach a partitioned node', async (context) => {
    await using cluster = await TestCluster.start({ nodes: 3 });
    const target = `ipv4:${cluster.nodes.map((node) => cluster.address(node))}`;
    const stub = new KeyValueServiceClient(target, credentials.createInsecure(), {
      'grpc.service_config': config,
    });
    context.after(() => stub.close());
    await cluster.partition([['replica0'], ['replica1', 'replica2']]);

    const request = GetRequest.create({ keyForm: { $case: 'textKey', value: 'a' }, explain: true });
    const coordinators = new Set<string | undefined>();
    for (let call = 0; call < 12; call++) {
      const { explanation } = await new Promise<GetResponse>((resolve, reject) => {
        stub.get(request, (error, response) => (error ? reject(error) : resolve(response)));
      });
      coordinators.add(explanation?.coordinator);
    }
    assert.deepEqual(coordinators, new Set(['replica1', 'replica2']));
  });
});
