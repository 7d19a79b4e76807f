/** All probes of `npm run test:release -- scaling`, and the operations that need none. */
import { grantSuite, userSuite } from './access-probes.ts';
import { adapterSuite } from './adapter-probes.ts';
import { fileSuite } from './file-probes.ts';
import { hintSuite } from './hint-probes.ts';
import { keySuite } from './key-probes.ts';
import { lockSuite } from './lock-probes.ts';
import { nodeSuite } from './node-probes.ts';
import type { Probe, Suite } from './probe.ts';
import { storedKeySuite } from './stored-key-probes.ts';
import { valueSuite } from './value-probes.ts';
import { watchSuite } from './watch-probes.ts';

export const suites: Readonly<Record<string, Suite>> = {
  values: valueSuite,
  adapters: adapterSuite,
  locks: lockSuite,
  watchers: watchSuite,
  keys: keySuite,
  'stored keys': storedKeySuite,
  hints: hintSuite,
  users: userSuite,
  grants: grantSuite,
  files: fileSuite,
  nodes: nodeSuite(),
};

export const allProbes: readonly Probe[] = Object.values(suites).flatMap(({ probes }) => probes);

/** Why an operation has no probe. A test checks that every operation has one or the other. */
export const fixedInputs: Readonly<Record<string, string>> = {
  'command ping': 'sends one health check to one node',
  'command completion': 'prints a fixed script',
  'command version': 'prints a constant',
  'HTTP GET /healthz': 'returns a constant',
  'HTTP GET /openapi.json': 'returns a fixed document',
  'HTTP GET /dashboard/{file}': 'returns a fixed file',
  'HTTP POST /grpc.reflection.v1.ServerReflection/ServerReflectionInfo': 'returns the fixed schema',
  'HTTP POST /grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo':
    'returns the fixed schema',
};
