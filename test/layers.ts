/** The dependency rules of src/, which tidy.test.ts enforces. */

/** Every folder of src/, lowest layer first. A folder imports only from itself and the folders before it. */
export const layerOrder: readonly string[] = [
  'base',
  'model',
  'runtime',
  'locks',
  'tls',
  'wire',
  'zookeeper',
  'client/transport',
  'client/routing',
  'client/keys',
  'client/recipes',
  'client',
  'client/adapters',
  'server/process',
  'server/config',
  'server/ring',
  'server/protocol',
  'server/status',
  'server/paxos',
  'server/storage/tables',
  'server/storage/state',
  'server/storage/records',
  'server/storage/directory',
  'server/membership',
  'server/peers/codecs',
  'server/peers',
  'server/replica',
  'server/coordinator/read-repair',
  'server/coordinator/plan',
  'server/coordinator/quorum',
  'server/coordinator/list',
  'server/coordinator/cas',
  'server/coordinator/batch',
  'server/coordinator',
  'server/watch',
  'server/locks',
  'server/hinted-handoff',
  'server/repair',
  'server/gc',
  'server/topology',
  'server/traffic',
  'server/api/request',
  'server/api/auth',
  'server/api/metrics',
  'server/api/grpc',
  'server/api/http/core',
  'server/api/http/routes',
  'server/api/workers',
  'server/api',
  'server/peers/transport',
  'server/handlers',
  'server/node',
  'server/migration',
  'testing',
  'cli/framework',
  'cli/backup/formats',
  'cli/backup',
  'cli/bench',
  'cli/cluster',
  'cli/usage',
  'cli/top',
  'cli/commands',
  'cli/console',
  'cli',
];

const engine =
  'server/(paxos|storage|membership|peers|replica|coordinator|watch|locks|hinted-handoff|repair|gc|topology|traffic)/';
const transport = '(generated|wire|tls)/';

/** Lower layers that a path must not import either, as pairs of importer and target patterns. */
export const forbiddenImports: readonly (readonly [string, string])[] = [
  ['server/', 'client/'],
  ['(base|model|runtime|locks|tls)/', 'generated/'],
  [`(?!server/peers/(codecs|transport)/)${engine}`, transport],
  ['server/(coordinator|watch|locks)/', 'server/(storage|membership|peers|replica)/'],
  ['server/(hinted-handoff|repair|gc|topology)/', 'server/(coordinator|replica)/'],
  ['server/api/', engine],
  ['cli/', `(generated|wire|server/api)/|(?!server/storage/directory/compaction)${engine}`],
];

/** For each npm package, the path prefixes in src/ that may import it. */
export const packageHomes: Record<string, readonly string[]> = {
  '@bufbuild/protobuf': [
    'wire/',
    'server/peers/codecs/',
    'server/api/http/core/contract-schemas',
    'server/api/http/core/connect-error',
  ],
  '@grpc/grpc-js': [
    'server/api/',
    'tls/secure-credentials',
    'client/',
    'server/peers/transport/peer-stream',
    'runtime/grpc-resolver',
  ],
  'fs-native-extensions': ['server/storage/directory/kernel-lock'],
  '@grpc/reflection': ['server/api/'],
  'grpc-health-check': ['server/api/'],
  '@node-rs/crc32': ['server/storage/'],
  lmdb: ['server/storage/'],
  'sorted-btree': ['server/storage/tables/sorted-map'],
  'node-zookeeper-client': ['zookeeper/'],
  pino: ['runtime/pino-logger'],
  'prom-client': ['server/api/metrics/process-metrics'],
  yargs: ['cli/framework/command-parser'],
  'csv-parse': ['cli/backup/formats/csv'],
  dotenv: ['cli/backup/formats/env'],
  'properties-file': ['cli/backup/formats/properties'],
  'cli-table3': ['cli/framework/table'],
};

/** Paths in src/ that must be pure: no promises and no Node.js modules. */
export const purePath =
  /^(model|server\/(config|ring|protocol|status|paxos))\/|^server\/(coordinator|watch)\/.*(-core|replica-plan)\.ts$/;
