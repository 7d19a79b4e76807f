/**
 * A request from `runCli`. This process runs `quorate` commands sequentially, because the tests run
 * hundreds and each new process would cost 500 ms of CPU time.
 */
export interface HostedCall {
  readonly words: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
}

export interface HostedExit {
  readonly code: number;
  readonly stdout: Uint8Array;
  readonly stderr: Uint8Array;
}

const main = new URL('../../../src/cli/main.js', import.meta.url);
const [program = '', script = ''] = process.argv;
let runs = 0;

/**
 * Captures a stream's output. @returns a function that restores the stream and returns the output.
 */
function capture(stream: NodeJS.WriteStream): () => Buffer {
  const chunks: Buffer[] = [];
  const { write } = stream;
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
    chunks.push(Buffer.from(chunk as Uint8Array));
    const done = rest.at(-1);
    if (typeof done === 'function') process.nextTick(done);
    return true;
  };
  return () => {
    stream.write = write;
    stream.removeAllListeners('error');
    return Buffer.concat(chunks);
  };
}

async function run({ words, env }: HostedCall): Promise<HostedExit> {
  const [stdout, stderr] = [capture(process.stdout), capture(process.stderr)];
  process.argv = [program, script, ...words];
  process.env = { ...env };
  process.exitCode = undefined;
  // Only this module is evaluated again: it reads the arguments, and sets the exit code.
  await import(`${main.href}?run=${++runs}`);
  return { code: Number(process.exitCode ?? 0), stdout: stdout(), stderr: stderr() };
}

process.on('message', async (call: HostedCall) => process.send?.(await run(call)));
process.on('disconnect', () => process.exit());
