/**
 * Services on an older Node.js keep the client of 2.0.0, so it must work with the nodes of this build.
 * QUORATE_TEST_CLIENT_NODE may name the `node` program that runs the client.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { outputOf } from '../../support/cli/installation.ts';
import { freePorts, ProcessCluster } from '../../support/processes.ts';
import { releaseProgram, skipWithoutRelease } from './release-build.ts';

const commit = '1241e5e';
const node = process.env['QUORATE_TEST_CLIENT_NODE'] || process.execPath;
const service = fileURLToPath(new URL('released-client-main.js', import.meta.url));

describe('the client of 2.0.0', { skip: skipWithoutRelease(commit) }, () => {
  for (const isSecure of [false, true]) {
    it(`works with these nodes ${isSecure ? 'with' : 'without'} TLS`, async (t) => {
      const program = releaseProgram(commit);
      const cluster = new ProcessCluster({}, await freePorts(3));
      t.after(() => cluster.stop());
      cluster.setTls(isSecure);
      await cluster.start();
      const target = `quorate://${cluster.names.map((name) => cluster.address(name)).join()}`;
      const args = [service, program, target, JSON.stringify(cluster.credentials)];
      const output = await outputOf('.', [node, '--no-turbo-fast-api-calls', ...args]);
      assert.match(output, /^passed on Node\.js/);
      t.diagnostic(output);
    });
  }
});
