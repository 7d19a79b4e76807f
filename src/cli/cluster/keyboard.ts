import { createInterface, type Interface } from 'node:readline';
import { QuorateError } from '../../base/quorate-error.ts';
import type { LocalCluster } from './local-cluster.ts';

const help = [
  'restart <node>  stop the node if it is running, and start it again',
  'kill <node>     kill the node to simulate a crash',
  'add             start a new node and join it to the ring',
  'remove <node>   decommission the node and stop it',
  'status          show the address and state of each node',
  'help            show this list',
  'Ctrl-C          stop everything',
];

/** Runs the interactive commands of `quorate cluster`, read from standard input. */
export class Keyboard {
  readonly #cluster: LocalCluster;
  readonly #say: (message: string) => void;
  readonly #lines: Interface;

  constructor(cluster: LocalCluster, say: (message: string) => void) {
    this.#cluster = cluster;
    this.#say = say;
    process.stdin.on('error', () => undefined);
    this.#lines = createInterface({ input: process.stdin });
    // Readline repeats the errors of its input, such as EIO from a closed terminal.
    this.#lines.on('error', () => undefined);
    this.#lines.on('line', (line) => void this.#handleLine(line));
  }

  /** Releases standard input, so that the process can exit. */
  close(): void {
    this.#lines.close();
    process.stdin.destroy();
  }

  async #handleLine(line: string): Promise<void> {
    try {
      await this.#run(line.trim().split(/\s+/));
    } catch (error: unknown) {
      this.#say(QuorateError.from(error).message);
    }
  }

  async #run([verb = '', ...words]: readonly string[]): Promise<void> {
    const [name = ''] = words;
    const extra = words.slice(verb === 'add' ? 0 : 1).join(' ');
    if (extra !== '') this.#say(`"${extra}" is ignored; type help`);
    switch (verb) {
      case '':
        return;
      case 'restart':
        return this.#cluster.restart(name);
      case 'kill':
        return this.#cluster.kill(name);
      case 'add':
        return this.#cluster.add();
      case 'remove':
        return this.#cluster.remove(name);
      case 'status':
        return this.#cluster.describe().forEach(this.#say);
      case 'help':
        return help.forEach((text) => {
          this.#say(text);
        });
      default:
        this.#say(`unknown command "${verb}"; type help`);
    }
  }
}
