/**
 * Runs the image's commands unmodified as plain processes: non-root, as PID 1, on a read-only root,
 * each with a new address on a private bridge. A hosts file stands in for DNS.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execute } from '../../support/cli/installation.ts';
import { temporaryFolder, until } from '../../support/processes.ts';
import type { Image } from './image.ts';

export const image: Image = JSON.parse(
  process.env['DEPLOY_IMAGE'] ?? assert.fail('run this file with npm run test:release -- deploy'),
);
export const scratch = temporaryFolder().path;
export const hostsFile = join(scratch, 'hosts');
/** The address of the test process on the bridge. */
export const gateway = '10.0.0.254';
export const waitMs = 120_000;

const names = new Map<string, readonly string[]>();
let addressCount = 0;

export function createNetwork(): void {
  publish('localhost', ['127.0.0.1']);
  shell(`echo 'hosts: files' >nsswitch.conf; mount --bind nsswitch.conf /etc/nsswitch.conf
    echo 'nameserver 127.0.0.1' >resolv.conf; mount --bind resolv.conf /etc/resolv.conf
    mkdir -p /run/netns; mount -t tmpfs none /run/netns
    ip link add br0 address 02:00:00:00:00:01 type bridge
    ip addr add ${gateway}/24 dev br0; ip link set br0 up`);
}

export function publish(name: string, addresses: readonly string[]): void {
  names.set(name, addresses);
  const lines = [...names].flatMap(([host, all]) => all.map((each) => `${each} ${host}\n`));
  writeFileSync(hostsFile, lines.join(''));
}

/** The folder of a named volume, created on first use. */
export function volume(name: string): string {
  const path = join(scratch, 'volumes', name);
  mkdirSync(join(path, 'lost+found'), { recursive: true });
  chownSync(path, image.uid, image.uid);
  return path;
}

function shell(script: string): void {
  execFileSync('sh', ['-ec', script], { cwd: scratch });
}

interface SandboxOptions {
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The file to use as /etc/hosts; the shared one by default. */
  readonly hosts?: string;
  readonly mounts: readonly { readonly source: string; readonly target: string }[];
}

export class Sandbox {
  readonly #id = ++addressCount;
  readonly address = `10.0.0.${this.#id}`;
  readonly #options: SandboxOptions;
  readonly #child: ChildProcess;
  log = '';

  constructor(options: SandboxOptions) {
    assert.ok(image.uid > 0, 'the image must not run as root');
    this.#options = options;
    const name = `n${this.#id}`;
    shell(`ip netns add ${name}; ip link add ${name} type veth peer name eth0 netns ${name}
      ip link set ${name} master br0 up; ip -n ${name} addr add ${this.address}/24 dev eth0
      ip -n ${name} link set eth0 up; ip -n ${name} link set lo up`);
    this.#child = spawn('nsenter', this.#enter(options.command));
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (chunk) => {
        this.log += chunk;
      });
    }
  }

  /** Runs another command with the same address, mounts and environment. */
  exec(command: readonly string[]): ReturnType<typeof execute> {
    return execute(scratch, ['nsenter', ...this.#enter(command)]);
  }

  /** Waits for a condition, and fails with the log if the process exits first. */
  until(holds: () => boolean | Promise<boolean>): Promise<void> {
    const check = () => {
      assert.equal(this.#child.exitCode, null, this.log);
      return holds();
    };
    return until(() => this.log, check, waitMs);
  }

  async expectExit(code: number): Promise<void> {
    await until(
      () => this.log,
      () => this.#child.exitCode !== null,
      waitMs,
    );
    assert.equal(this.#child.exitCode, code, this.log);
    shell(`ip link delete n${this.#id}`);
  }

  /** Sends SIGTERM to the command, which is the only child of `unshare`. */
  terminate(expectedCode = 0): Promise<void> {
    const { pid } = this.#child;
    const first = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);
    process.kill(first, 'SIGTERM');
    return this.expectExit(expectedCode);
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #enter(command: readonly string[]): string[] {
    const { env, hosts = hostsFile, mounts } = this.#options;
    // /tmp comes last because it hides the sources.
    const binds = mounts
      .toSorted((left, right) => Number(left.target === '/tmp') - Number(right.target === '/tmp'))
      .map(
        ({ source, target }) => `if [ -d '${source}' ]; then mkdir -p ${target}
          else install -D /dev/null ${target}; fi; mount --bind '${source}' ${target}`,
      );
    const script = `mount --bind '${hosts}' /etc/hosts; mount --bind '${image.root}/opt' /opt
      mount -t tmpfs -o mode=755 none /run; mount -t tmpfs -o mode=755 none /var/lib
      ${binds.join('\n')}
      mount -o remount,bind,ro /; cd ${image.workdir}
      exec setpriv --reuid ${image.uid} --regid ${image.uid} --clear-groups --no-new-privs \
        --bounding-set -all --pdeathsig KILL env -i "$@"`;
    const variables = Object.entries({ ...image.env, ...env }).map((pair) => pair.join('='));
    const isolation = ['unshare', '--pid', '--mount-proc', '--kill-child'];
    const network = `--net=/run/netns/n${this.#id}`;
    return [network, ...isolation, 'sh', '-ec', script, '-', ...variables, ...command];
  }
}
