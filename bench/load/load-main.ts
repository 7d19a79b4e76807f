/** Entry point of a load thread. Runs loads sequentially until the thread is terminated. */
import { type MessagePort, parentPort } from 'node:worker_threads';
import { QuorateError, type QuorateErrorCode } from '../../src/base/quorate-error.ts';
import { SystemClock } from '../../src/runtime/system-clock.ts';
import { SystemRandom } from '../../src/runtime/system-random.ts';
import { openClient } from './load-clients.ts';
import type { LoadSpec, ThreadOutcome } from './load-spec.ts';
import { ThreadLoad } from './thread-load.ts';

/** Commands to a load thread: connect, start, and optionally stop early. */
export type ToThread =
  | { readonly kind: 'prepare'; readonly load: LoadSpec }
  | { readonly kind: 'start' }
  | { readonly kind: 'stop' };

/** Messages from a load thread. */
export type FromThread =
  | { readonly kind: 'ready' }
  | { readonly kind: 'progress'; readonly successes: number }
  | { readonly kind: 'done'; readonly outcome: ThreadOutcome }
  | { readonly kind: 'failed'; readonly code: QuorateErrorCode; readonly message: string };

const progressEveryMs = 200;
const runtime = { clock: new SystemClock(), random: new SystemRandom() };

async function run(
  load: LoadSpec,
  started: Promise<void>,
  signal: AbortSignal,
  post: (message: FromThread) => void,
): Promise<void> {
  const opening = Array.from({ length: load.connections }, () => openClient(runtime, load.target));
  const clients = (await Promise.allSettled(opening)).flatMap((result) =>
    result.status === 'fulfilled' ? [result.value] : [],
  );
  try {
    await Promise.all(opening);
    post({ kind: 'ready' });
    await started;
    const threadLoad = new ThreadLoad(runtime, load, clients, signal);
    const reportProgress = () => {
      post({ kind: 'progress', successes: threadLoad.successes });
      timer = runtime.clock.schedule(progressEveryMs, reportProgress);
    };
    let timer = runtime.clock.schedule(progressEveryMs, reportProgress);
    const outcome = await threadLoad.run().finally(() => timer.cancel());
    post({ kind: 'done', outcome });
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

function serve(port: MessagePort): void {
  const post = (message: FromThread) => port.postMessage(message);
  let stopping = new AbortController();
  let start: (() => void) | undefined;
  port.on('message', (message: ToThread) => {
    if (message.kind === 'prepare') {
      stopping = new AbortController();
      const started = new Promise<void>((resolve) => {
        start = resolve;
      });
      run(message.load, started, stopping.signal, post).catch((error: unknown) => {
        const { code, message } = QuorateError.from(error);
        post({ kind: 'failed', code, message });
      });
      return;
    }
    if (message.kind === 'stop') stopping.abort();
    start?.();
  });
}

if (parentPort !== null) serve(parentPort);
