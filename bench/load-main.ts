/** Entry point of a load thread. Runs loads sequentially until the thread is terminated. */
import { type MessagePort, parentPort } from 'node:worker_threads';
import { QuorateError, type QuorateErrorCode } from '../src/base/quorate-error.ts';
import { SystemClock } from '../src/runtime/system-clock.ts';
import { SystemRandom } from '../src/runtime/system-random.ts';
import { openClient } from './load-clients.ts';
import type { LoadSpec, ThreadOutcome } from './load-spec.ts';
import { ThreadLoad } from './thread-load.ts';

/** Commands to a load thread: connect, start, and optionally stop early. */
export type ToThread =
  | { readonly kind: 'prepare'; readonly load: LoadSpec }
  | { readonly kind: 'go' }
  | { readonly kind: 'stop' };

/** Messages from a load thread. */
export type FromThread =
  | { readonly kind: 'ready' }
  | { readonly kind: 'progress'; readonly answers: number }
  | { readonly kind: 'done'; readonly outcome: ThreadOutcome }
  | { readonly kind: 'failed'; readonly code: QuorateErrorCode; readonly message: string };

const progressEveryMs = 200;
const machine = { clock: new SystemClock(), random: new SystemRandom() };

async function run(
  load: LoadSpec,
  going: Promise<void>,
  signal: AbortSignal,
  say: (message: FromThread) => void,
): Promise<void> {
  const opening = Array.from({ length: load.connections }, () => openClient(machine, load.subject));
  const clients = (await Promise.allSettled(opening)).flatMap((one) =>
    one.status === 'fulfilled' ? [one.value] : [],
  );
  try {
    await Promise.all(opening);
    say({ kind: 'ready' });
    await going;
    const made = new ThreadLoad(machine, load, clients, signal);
    const tell = () => {
      say({ kind: 'progress', answers: made.answers });
      timer = machine.clock.schedule(progressEveryMs, tell);
    };
    let timer = machine.clock.schedule(progressEveryMs, tell);
    const outcome = await made.run().finally(() => timer.cancel());
    say({ kind: 'done', outcome });
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

function serve(port: MessagePort): void {
  const say = (message: FromThread) => port.postMessage(message);
  let stopping = new AbortController();
  let go: (() => void) | undefined;
  port.on('message', (message: ToThread) => {
    if (message.kind === 'prepare') {
      stopping = new AbortController();
      const going = new Promise<void>((resolve) => {
        go = resolve;
      });
      run(message.load, going, stopping.signal, say).catch((error: unknown) => {
        const { code, message } = QuorateError.from(error);
        say({ kind: 'failed', code, message });
      });
      return;
    }
    if (message.kind === 'stop') stopping.abort();
    go?.();
  });
}

if (parentPort !== null) serve(parentPort);
