import { spawn } from 'node:child_process';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Clock } from '../../../runtime/clock.ts';
import type { DirectoryIdentity } from './directory-identity.ts';
import { unchecked } from './refusal.ts';

const mainPath = fileURLToPath(new URL('./probe-main.js', import.meta.url));

/** A disk that needs longer than this for a few thousand pages is not usable. */
const probeMsMax = 30_000;
/** Signals from an operator or the OOM killer. They say nothing about the data. */
const externalSignals: readonly NodeJS.Signals[] = [
  'SIGKILL',
  'SIGTERM',
  'SIGINT',
  'SIGHUP',
  'SIGQUIT',
  'SIGUSR2',
];

/** The result of an integrity check. */
export interface ProbeResult {
  /** The problem, phrased to follow the file name in a message. */
  readonly fault?: string;
  /** Absent if the database is corrupt or has no identity row. */
  readonly identity?: DirectoryIdentity | undefined;
}

/** Checks a database in a child process, so that an LMDB crash cannot kill the caller. */
export function probe(path: string, clock: Clock): Promise<ProbeResult> {
  return new Promise((resolve, reject) => {
    // Detached, because the node ignores some signals that are sent to its process group.
    const child = spawn(process.execPath, [mainPath, path], {
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const output: Buffer[] = [];
    const errors: Buffer[] = [];
    const timer = clock.schedule(probeMsMax, () => child.kill('SIGKILL'));
    child.stdout.on('data', (chunk: Buffer) => output.push(chunk));
    child.stderr.on('data', (chunk: Buffer) => errors.push(chunk));
    child.once('error', (error) => {
      timer.cancel();
      reject(unchecked(dirname(path), `could not start (${error.message})`));
    });
    child.once('close', (code, signal) => {
      timer.cancel();
      if (signal !== null && externalSignals.includes(signal)) {
        const cause = child.killed
          ? `took more than ${probeMsMax / 1_000} s`
          : `was killed by ${signal}`;
        return reject(unchecked(dirname(path), cause));
      }
      resolve(parseResult(Buffer.concat(output).toString(), { code, signal, errors }));
    });
  });
}

interface ChildExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly errors: readonly Buffer[];
}

function parseResult(output: string, { code, signal, errors }: ChildExit): ProbeResult {
  if (signal !== null) return { fault: `is corrupt: the integrity check crashed with ${signal}` };
  if (code === 0 && output !== '') return JSON.parse(output) as ProbeResult;
  const reason = /^\w*Error.*$/m.exec(Buffer.concat(errors).toString())?.[0];
  return { fault: `cannot be read: ${reason ?? `the integrity check exited with code ${code}`}` };
}
