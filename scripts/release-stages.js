/**
 * The stages of `npm run release:check`. A stage's `lane` says what may run beside it:
 *
 * - `alone`: nothing. These stages run first, because they are quick, or judge costs or timing.
 * - `parallel`: the background lane. The stage itself uses all cores.
 * - `light`: the background lane, and other light stages up to one per core. They follow the parallel ones.
 * - `background`: runs in virtual time, so it gets only the CPU time that the other lanes leave.
 */
const node = process.execPath;
const check = (file) => [node, '--test-reporter=spec', `dist/test/release/${file}.js`];
/** Runs the files that `releaseStageOf` assigns to the stage. */
const tests = (name) => ({
  name,
  command: () => [
    node,
    'scripts/test.js',
    'release-check',
    `--stage=${name}`,
    '--no-build',
    '--times',
    '--verbose',
  ],
});

/** `command` takes the minutes that are left of the time budget. `tools` must be on the PATH. */
export const stages = [
  { name: 'static', lane: 'alone', command: () => [node, 'scripts/check.js'] },
  { ...tests('fast'), lane: 'alone' },
  { name: 'costs', lane: 'alone', command: () => check('costs/main') },
  { ...tests('timing'), lane: 'alone', tools: ['java', 'grpcurl'] },
  { ...tests('nemesis'), lane: 'alone' },
  {
    name: 'arm64',
    lane: 'parallel',
    tools: ['qemu-aarch64-static'],
    command: () => check('arm64/mixed-cluster.check'),
  },
  {
    ...tests('integration'),
    lane: 'parallel',
    needsRoot: true,
    tools: ['java', 'grpcurl', 'go', 'redis-server'],
  },
  { ...tests('upgrades'), lane: 'parallel' },
  { ...tests('nemesis-mutants'), lane: 'parallel' },
  {
    name: 'deploy',
    lane: 'light',
    needsRoot: true,
    tools: [
      'helm',
      'kubectl',
      'kube-apiserver',
      'kube-controller-manager',
      'java',
      'etcd',
      'docker-compose',
    ],
    command: () => [node, 'dist/test/release/deploy/main.js'],
  },
  {
    name: 'examples',
    lane: 'light',
    tools: ['python3', 'go'],
    command: () => check('examples/main'),
  },
  {
    name: 'power-cuts',
    lane: 'light',
    needsRoot: true,
    tools: ['unshare', 'mkfs.ext4', 'mkfs.xfs', 'xfs_io', 'eatmydata'],
    // No other program can keep a private mount alive, and the kernel cleans up after a crash.
    command: () => [
      'unshare',
      '--pid',
      '--mount-proc',
      '--kill-child',
      ...check('power/power-cuts.check'),
    ],
  },
  { name: 'hosts', lane: 'light', command: () => [node, 'scripts/test-newest-hosts.js'] },
  { name: 'pack', lane: 'light', command: () => [node, 'dist/tools/pack-release.js'] },
  { ...tests('scenarios'), lane: 'background' },
  { ...tests('mutants'), lane: 'background' },
  {
    name: 'seeds',
    lane: 'background',
    command: (minutes) => [
      node,
      'scripts/simulate.js',
      '--mode=all',
      `--minutes=${minutes}`,
      '--once',
      '--paths',
    ],
  },
];
