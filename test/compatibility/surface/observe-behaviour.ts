/**
 * Describes the public behaviour of a built checkout as one-line facts, such as `flag put --ttl`.
 * It uses only package.json, the `quorate` command and HTTP, so the same code observes a release
 * and the working tree. Anything that the checkout does not support yields no fact.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { launchCluster } from '../../support/cli/installation.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { jsonFacts, observeHttp } from './observe-http.ts';

const localCommands = ['certificates ada', 'user add ada admin', 'user list', 'user remove ada'];
const briefLoad = '--seconds=0.1 --in-flight=1 --keys=2';
const clusterCommands = [
  'put text hello --ttl=1h --explain -c ALL',
  'put text other --if-absent',
  'put object {"a":1} --json -c ALL',
  'put bytes 00ff --hex -c ALL',
  'put 7 seven -c ALL',
  'get text --explain -c ALL',
  'get object',
  'get bytes',
  'get 7',
  'get absent',
  'get text absent',
  'increment counter',
  'delete deleted --explain -c ALL',
  'list',
  'locate text',
  'status',
  'ring',
  'ring status',
  'hints',
  'entries',
  'ping',
  'snapshot FOLDER/snapshot',
  'export',
  'export export.ndjson',
  'import export.ndjson',
  `bench ${briefLoad}`,
];
const asJson = '--output=json';
const longTimeout = '--timeout=20s';
const outageCommands = ['put missed value', 'hints', 'status'];

/** Runs the checkout's `quorate` command in the current directory. */
type RunCommand = (words: readonly string[]) => Promise<{ code: unknown; stdout: string }>;

/** Starts a cluster from the checkout in a temporary directory and returns the sorted facts. */
export async function observeBehaviour(
  checkout: string,
  run: RunCommand,
): Promise<readonly string[]> {
  const folder = temporaryFolder();
  const previousDirectory = process.cwd();
  process.chdir(folder.path);
  const facts = [...observeManifest(checkout)];
  const runAll = async (kind: string, lines: readonly string[], flags: readonly string[]) => {
    for (const line of lines) {
      const words = line.split(' ').map((word) => word.replace('FOLDER', folder.path));
      const { code, stdout } = await run([
        ...words,
        // `export` always writes JSON.
        ...flags.filter((flag) => flag !== asJson || words[0] !== 'export'),
      ]);
      const isUsageError = code === 2;
      if (isUsageError) continue;
      facts.push(`${kind} "${line}" exits ${code}`, ...jsonFacts(`${kind} "${line}"`, stdout));
    }
  };
  try {
    facts.push(...(await observeHelp(run)));
    await using cluster = await launchCluster(join(checkout, 'bin/quorate.js'), folder.path);
    const target = ['-s', cluster.address, asJson, longTimeout];
    await runAll('output', localCommands, [asJson]);
    await runAll('output', clusterCommands, target);
    facts.push(...(await observeHttp(cluster.address)));
    await cluster.kill('replica2');
    await runAll('outage', outageCommands, target);
  } finally {
    process.chdir(previousDirectory);
    folder.remove();
  }
  return [...new Set(facts)].sort();
}

function observeManifest(checkout: string): readonly string[] {
  const manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
  return ['scripts', 'exports', 'bin'].flatMap((section) =>
    Object.keys(manifest[section]).map((name) => `package ${section} ${name}`),
  );
}

async function observeHelp(run: RunCommand): Promise<readonly string[]> {
  const { stdout: overview } = await run(['--help']);
  const usages = overview.matchAll(/^ {0,4}(?:quorate )?([a-z]+)(?= [<[]| {2})/gm);
  const facts: string[] = [];
  for (const [, command = ''] of usages) {
    if (['quorate', 'help'].includes(command)) continue;
    const { code, stdout } = await run([command, '--help']);
    if (code !== 0) continue;
    facts.push(`command ${command}`, `flag ${command} --help`, `flag ${command} -h`);
    for (const [names] of stdout.matchAll(/^ {2,6}(?:--?[a-z][a-z-]*(?:, )?)+/gm)) {
      for (const [flag] of names.matchAll(/-[a-z-]+/g)) facts.push(`flag ${command} ${flag}`);
    }
  }
  return facts;
}
