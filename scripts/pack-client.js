/**
 * `npm run pack:client [-- FOLDER]`: packs `quorate-client`, which holds the client, recipes,
 * adapters, gRPC stubs and `.proto` files without server or native dependencies. Prints the
 * tarball's name.
 *
 * The package is CommonJS only, which serves `import`, `require`, Jest and bundlers from one copy.
 */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix, resolve } from 'node:path';
import { importClosure, publicEntries } from './module-graph.js';
import { prepare } from './prepare.js';
import { fail, readJson, root, runNpm } from './process.js';

/** The public API and its imports, at the same paths as in the `quorate` package. */
const protoFolders = ['proto/quorate/v1', 'third_party/google'];
const dependencies = ['@bufbuild/protobuf', '@grpc/grpc-js'];
/** Only `zookeeper://` targets load it. Its size is 4 MB installed and 0.4 MB bundled. */
const zookeeperClient = 'node-zookeeper-client';
const zookeeperLicenses = [zookeeperClient, 'async', 'underscore'];

if (!(await prepare())) fail('cannot pack the client: the sources do not compile, see above.');
// These imports need the dependencies that prepare() installs.
const { build } = await import('esbuild');
const { buildCommonJs } = await import('./build-commonjs.js');

const { './testing': _testCluster, ...entries } = publicEntries();
const compiled = join(root, 'dist');
const destination = resolve(process.env.INIT_CWD ?? '.', process.argv[2] ?? '.');
const staging = mkdtempSync(join(tmpdir(), 'quorate-client-'));
try {
  await buildCommonJs(compiled, staging, Object.values(entries));
  await bundleZookeeperClient();
  writeFileSync(join(staging, 'package.json'), `${JSON.stringify(manifest(), undefined, 2)}\n`);
  cpSync(join(root, 'LICENSE'), join(staging, 'LICENSE'));
  cpSync(join(root, 'scripts/client-readme.md'), join(staging, 'README.md'));
  for (const folder of protoFolders) {
    cpSync(join(root, folder), join(staging, folder), { recursive: true });
  }
  mkdirSync(destination, { recursive: true });
  const args = ['pack', '--loglevel=warn', '--pack-destination', destination];
  if (!runNpm(args, { cwd: staging, stdio: 'inherit' })) process.exitCode = 1;
} finally {
  rmSync(staging, { recursive: true, force: true });
}

function manifest() {
  const server = readJson(join(root, 'package.json'));
  const subpaths = Object.entries(entries).map(([subpath, path]) => [subpath, `./${path}`]);
  const types = subpaths
    .filter(([subpath]) => subpath !== '.')
    .map(([subpath, path]) => [subpath.slice(2), [path.replace(/\.js$/, '.d.ts')]]);
  return {
    name: 'quorate-client',
    version: server.version,
    description: 'Client, locks and storage adapters for the Quorate key-value store',
    license: server.license,
    author: server.author,
    type: 'commonjs',
    engines: server.engines,
    main: `./${entries['.']}`,
    exports: { ...Object.fromEntries(subpaths), './package.json': './package.json' },
    typesVersions: { '*': Object.fromEntries(types) },
    dependencies: Object.fromEntries(dependencies.map((name) => [name, server.dependencies[name]])),
  };
}

async function bundleZookeeperClient() {
  const bundle = `vendor/${zookeeperClient}.js`;
  await build({
    absWorkingDir: root,
    entryPoints: [zookeeperClient],
    outfile: join(staging, bundle),
    bundle: true,
    platform: 'node',
    // The library is not written for the strict mode that tsconfig.json would impose.
    tsconfigRaw: {},
    logLevel: 'error',
  });
  for (const name of zookeeperLicenses) {
    cpSync(join(root, 'node_modules', name, 'LICENSE'), join(staging, 'vendor', `${name}.LICENSE`));
  }
  for (const path of importClosure(compiled, Object.values(entries), '.js')) {
    const file = join(staging, path);
    const bundled = `require("${posix.relative(posix.dirname(path), bundle)}")`;
    writeFileSync(
      file,
      readFileSync(file, 'utf8').replaceAll(`require("${zookeeperClient}")`, bundled),
    );
  }
}
