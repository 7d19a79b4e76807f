import { createServer, type Socket } from 'node:net';
import type { Clock } from '../../../runtime/clock.ts';
import { drawId, type Random } from '../../../runtime/random.ts';
import type { TunnelAddress, TunnelHeader } from './worker-messages.ts';

/**
 * A port on the loopback interface by which doors pass on whatever is not a plain unary call: requests over HTTP,
 * streams, long messages. The engine serves such a connection as if the client had made it. Whoever does
 * not know the secret is sent away.
 */
export class TunnelPort {
  readonly #clock: Clock;
  readonly #secret: string;
  readonly #onTunnel: (socket: Socket, head: TunnelHeader) => void;
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
    this.#read(socket),
  );

  constructor(
    { clock, random }: { readonly clock: Clock; readonly random: Random },
    onTunnel: (socket: Socket, head: TunnelHeader) => void,
  ) {
    this.#clock = clock;
    this.#secret = drawId(random);
    this.#onTunnel = onTunnel;
  }

  async listen(): Promise<TunnelAddress> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject).listen(0, '127.0.0.1', resolve);
    });
    const address = this.#server.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    return { port, secret: this.#secret };
  }

  close(): void {
    this.#server.close();
  }

  #read(socket: Socket): void {
    let line = Buffer.alloc(0);
    const giveUp = () => socket.destroy();
    const limit = this.#clock.schedule(silenceMsMax, giveUp);
    const read = () => {
      const chunk: Buffer | null = socket.read();
      if (chunk === null) return;
      line = Buffer.concat([line, chunk]);
      const end = line.indexOf('\n');
      if (end < 0 && line.length < lineBytesMax) return;
      limit.cancel();
      socket.off('readable', read).off('error', giveUp).off('end', giveUp);
      const head = headIn(line.toString('utf8', 0, end));
      if (head?.secret !== this.#secret) return void giveUp();
      socket.unshift(line.subarray(end + 1));
      this.#onTunnel(socket, head);
    };
    socket.on('readable', read).on('error', giveUp).on('end', giveUp);
  }
}

const silenceMsMax = 10_000;
const lineBytesMax = 4 * 1_024;

function headIn(line: string): TunnelHeader | undefined {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
