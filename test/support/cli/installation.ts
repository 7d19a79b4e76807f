/** Runs an installed or released `quorate` command as a user would, outside this checkout. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { freePorts, until, writeReplicas } from '../processes.ts';

/** The root of this checkout. */
export const checkout = fileURLToPath(new URL('../../../..', import.meta.url));

/** The environment without what the test runner and `npm run` add for this checkout. */
export const userEnvironment = Object.fromEntries(
  Object.entries(process.env).filter(
    ([name]) =>
      !/^(QUORATE_|NODE_OPTIONS|NODE_TEST|INIT_CWD|npm_config_(local_prefix|install_links))/.test(
        name,
      ),
  ),
);

type Command = readonly [program: string, ...args: string[]];

interface Execution {
  readonly code: number | string;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a program to completion with empty input. */
export function execute(
  cwd: string,
  [program, ...args]: Command,
  env: NodeJS.ProcessEnv = {},
): Promise<Execution> {
  const options = { cwd, env: { ...userEnvironment, ...env }, maxBuffer: 2 ** 26 };
  return new Promise((resolve) => {
    execFile(program, args, options, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? error?.signal ?? 0, stdout, stderr }),
    ).stdin?.end();
  });
}

/** Returns a program's trimmed standard output. @throws Error with all output if it fails. */
export async function outputOf(
  cwd: string,
  command: Command,
  env?: NodeJS.ProcessEnv,
): Promise<string> {
  const { code, stdout, stderr } = await execute(cwd, command, env);
  if (code !== 0) throw new Error(`${command.join(' ')} exited with ${code}\n${stdout}${stderr}`);
  return stdout.trim();
}

interface LaunchedCluster extends AsyncDisposable {
  /** The first node, as `host:port`. */
  readonly address: string;
  kill(node: string): Promise<void>;
}

/** Runs `quorate cluster` in a folder, on free ports, and waits until it is ready. */
export async function launchCluster(command: string, cwd: string): Promise<LaunchedCluster> {
  const ports = await freePorts(3);
  writeReplicas(cwd, ports);
  const child = spawn(command, ['cluster', '--no-zookeeper'], { cwd, env: userEnvironment });
  await once(child, 'spawn');
  const closed = once(child, 'close');
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM');
    await closed;
  };
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk;
    });
  }
  const isReady = (): boolean => {
    if (child.exitCode !== null) throw new Error(`exit code ${child.exitCode}`);
    return output.includes('Quorate is ready');
  };
  try {
    await until('the cluster is ready', isReady, 120_000);
  } catch (cause: unknown) {
    await stop();
    throw new Error(`quorate cluster did not start:\n${output}`, { cause });
  }
  const kill = (node: string): Promise<void> => {
    child.stdin.write(`kill ${node}\n`);
    return until(`${node} has exited`, () => output.includes('SIGKILL'));
  };
  return { address: `127.0.0.1:${ports[0]}`, kill, [Symbol.asyncDispose]: stop };
}
