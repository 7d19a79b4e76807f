import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { escapeControls } from '../../base/quote.ts';
import { parseMode } from '../../model/choices.ts';
import type { NodeAddress } from '../../model/node-address.ts';
import { parseZookeeper } from '../../model/zookeeper-address.ts';
import { ignoreSignals } from '../../runtime/ignore-signals.ts';
import { formatLogLine, isRoutine } from '../../runtime/log-line.ts';
import { openStderrQueue } from '../../runtime/stderr-queue.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { nodesOnDisk } from '../../server/node/nodes-on-disk.ts';
import { banner } from '../cluster/banner.ts';
import {
  type ClusterLayout,
  checkNodeFolders,
  chooseLayout,
  layoutFlags,
} from '../cluster/cluster-layout.ts';
import { chooseZookeeper } from '../cluster/cluster-zookeeper.ts';
import { checkPorts } from '../cluster/free-ports.ts';
import { Keyboard } from '../cluster/keyboard.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { type LocalSecurity, prepareSecurity } from '../cluster/local-security.ts';
import { defineCommand, type RawArgument, type ValuesOf } from '../framework/command.ts';
import {
  dataFlags,
  dataFlagsOf,
  describeStorageArgs,
  rootDefault,
} from '../framework/data-flags.ts';
import { type ExitCode, exitCodes, usageError } from '../framework/exit-code.ts';
import { preset, toggle } from '../framework/flags.ts';
import {
  forwardedArgs,
  forwardedFlags,
  insecureConflict,
  modeHelp,
  nodeFlags,
  zookeeperHelp,
} from '../framework/node-flags.ts';
import { countOf } from '../framework/progress-line.ts';
import { readReplicas } from '../framework/readers.ts';
import { requireServerPlatform } from '../framework/server-platform.ts';
import { stopRequest } from '../framework/stop-request.ts';
import { type Colour, paintFor, print } from '../framework/terminal.ts';

const clusterFlags = {
  ...layoutFlags,
  ...forwardedFlags,
  ...dataFlags("parent of the nodes' data directories [default: .quorate]"),
  mode: preset('BOTH', modeHelp, parseMode),
  restart: toggle('restart nodes that exit unexpectedly'),
  restore: toggle('start from snapshots, one per node folder in the data directory', 'Storage'),
  secure: toggle(
    'require TLS and authentication; creates certificates and an admin user',
    'Security',
  ),
  zookeeper: {
    describe: `${zookeeperHelp}; --no-zookeeper uses none [default: the one installed on this machine, if any]`,
    group: 'Connection',
    canBeOff: true,
    isList: true,
    read: readZookeeper,
  },
} as const;

const needsSecure = { advice: 'pass --secure or --no-secure', overriddenBy: 'secure' };

/** `quorate cluster`: runs a local cluster with one process per node. */
export const clusterCommand = defineCommand({
  names: ['cluster'],
  describe: 'Run a cluster on this machine',
  flags: clusterFlags,
  examples: [
    ['$0 cluster', 'the four nodes of replicas.txt'],
    ['$0 cluster --nodes 1 --port 7000', 'a single node, without a replicas file'],
    ['$0 cluster --mode NONE --restart', 'another repair mode; restart crashed nodes'],
    ['$0 cluster --secure', 'require a client certificate or API token'],
  ],
  notes:
    'While the cluster runs, type help for commands that control the nodes. Ctrl-C stops all of its processes.',
  refusedSettings: { users: needsSecure, tls: { ...needsSecure, defaultValue: 'off' } },
  run: runCluster,
});

type ClusterArgs = ValuesOf<typeof clusterFlags>;

async function runCluster(args: ClusterArgs): Promise<ExitCode> {
  requireServerPlatform();
  if (args.secure && nodeFlags.insecure.read(args.insecure)) throw usageError(insecureConflict);
  const layout = chooseLayout(args);
  const listed = readReplicas(layout.path);
  const replicas = args.inMemory ? listed : nodesOnDisk(args.dataDir ?? rootDefault, listed);
  const storage = describeStorageArgs(args);
  checkNodeFolders(args, layout, replicas);
  ignoreSignals([]);
  // If the launcher exits early, the nodes shut down when their IPC channels close.
  const stopRequested = stopRequest({ stopsOnHangup: true }).then(() => 'stop');
  await checkPorts(replicas, layout);
  const width = Math.max(...replicas.map(({ name }) => name.length));
  const log = openStderrQueue((lines) => announcement(`dropped ${countOf(lines, 'log line')}`));
  const announce = (message: string) => log.write(announcement(message));
  const clock = new SystemClock();
  const zookeeper = await chooseZookeeper(clock, args.zookeeper, announce);
  const security = args.secure
    ? prepareSecurity(
        args.dataDir,
        replicas,
        nodeFlags.clusterName.read(args.clusterName),
        announce,
      )
    : undefined;
  // Routine startup logs would bury the banner.
  let showsAllLogs = nodeFlags.logLevel.read(args.logLevel) === 'debug';
  const cluster = new LocalCluster(
    { clock },
    {
      replicas,
      restarts: args.restart,
      credentials: security?.credentials,
      argsOf: (replica, seed) => [
        ...nodeArgs(args, layout, replica, zookeeper.address, seed),
        ...securityArgs(security, replica),
      ],
      onLine: (node, line) => {
        if (showsAllLogs || !isRoutine(line))
          log.write(formatNodeLog(node.padEnd(width), line, replicas));
      },
      say: announce,
    },
  );
  let keyboard: Keyboard | undefined;
  try {
    announce(`starting ${countOf(replicas.length, 'node')}`);
    const outcome = await Promise.race([cluster.start(), stopRequested]);
    if (outcome !== 'stop') {
      showsAllLogs = true;
      const lines = banner(replicas, args.mode, {
        command: invocation(),
        membership: zookeeper.description,
        storage,
        security,
      });
      // Opening stdin fails if the terminal closes meanwhile, so it precedes the banner.
      keyboard = new Keyboard(cluster, announce);
      // One write, so that a program that waits for one line also has the others.
      print(lines.join('\n'));
      await stopRequested;
    }
    announce('stopping all nodes');
    return exitCodes.ok;
  } finally {
    keyboard?.close();
    await cluster.stop();
    await zookeeper.stop?.();
  }
}

/** The command line of a node of this cluster. */
function nodeArgs(
  args: ClusterArgs,
  layout: ClusterLayout,
  { name, port }: NodeAddress,
  zookeeper: string | undefined,
  seed: string | undefined,
): readonly string[] {
  return [
    'replica',
    name,
    String(port),
    layout.path,
    args.mode,
    ...forwardedArgs(args),
    // Local nodes already compete for the same cores.
    '--workers=0',
    ...dataFlagsOf(args, name),
    `--restore=${args.restore && seed === undefined}`,
    ...(seed === undefined ? [] : [`--join=${seed}`]),
    // Always explicit, or nodes would inherit the launcher's QUORATE_ZOOKEEPER.
    zookeeper === undefined ? '--no-zookeeper' : `--zookeeper=${zookeeper}`,
  ];
}

/** Always explicit, because TLS settings in the environment are meant for client commands. */
function securityArgs(security: LocalSecurity | undefined, node: NodeAddress): readonly string[] {
  if (security === undefined) return ['--no-certificate', '--no-users', '--tls=off'];
  const { certificateOf, users } = security;
  return [
    `--certificate=${certificateOf(node)}`,
    `--users=${users}`,
    '--tls=required',
    '--no-tls-key',
    '--no-tls-ca',
  ];
}

/** Checks the address before it is passed to any node. */
function readZookeeper(address: RawArgument): RawArgument {
  if (typeof address === 'string') parseZookeeper(address);
  return address;
}

function announcement(message: string): string {
  return `${paintFor(process.stderr, `cluster: ${escapeControls(message)}`, 'bold')}\n`;
}

const nodeColours: readonly Colour[] = ['green', 'yellow', 'grey', 'red'];

function formatNodeLog(
  prefix: string,
  line: string,
  replicas: readonly { readonly name: string }[],
): string {
  const index = replicas.findIndex(({ name }) => name === prefix.trimEnd());
  const colour = nodeColours[index % nodeColours.length] ?? 'grey';
  const isColoured = process.stderr.isTTY === true && !process.env['NO_COLOR'];
  const readable = formatLogLine(line, isColoured)?.trimEnd() ?? line;
  return `${paintFor(process.stderr, prefix, colour)} | ${readable}\n`;
}

/** What to type in another terminal, in the current directory, to run Quorate. */
function invocation(): string {
  if (existsSync('bin/quorate.js')) return 'node bin/quorate.js';
  // npm adds node_modules/.bin to the path of this process only.
  const folders = (process.env['PATH'] ?? '')
    .split(delimiter)
    .filter((folder) => folder !== '' && !folder.includes('node_modules'));
  return folders.some((folder) => existsSync(join(folder, 'quorate'))) ? 'quorate' : 'npx quorate';
}
