/**
 * Emulates machines with Linux namespaces, each with its own network, hostname and files, so tests
 * can run the commands in the docs. Small shell scripts stand in for npm, ssh, scp and
 * systemd. All processes exit after 15 minutes.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryFolder, until } from '../processes.ts';
import { skipWithoutLinux, skipWithoutTool } from '../requirements.ts';

const root = fileURLToPath(new URL('../../../..', import.meta.url));
/** Each machine mounts this folder elsewhere, because its own /usr/local/bin may hide Node.js. */
const nodePrefix = join(process.execPath, '../..');
const mountedNode = join('/var/lib/program/node', relative(nodePrefix, process.execPath));

/** Whether this process can create the namespaces. */
export const canMakeMachines =
  !(skipWithoutLinux || skipWithoutTool('unshare') || skipWithoutTool('ip')) &&
  spawnSync('unshare', ['--net', '--uts', '--mount', 'true']).status === 0;

const programs = (machines: string): Readonly<Record<string, string>> => ({
  quorate: `exec "${mountedNode}" /var/lib/program/quorate/bin/quorate.js "$@"`,
  npm: `case $1 in
  pack) : > quorate-0.1.0.tgz ;;
  root) echo /var/lib/program ;;
esac`,
  ssh: `node=\${1#root@}; shift
exec nsenter -t "$(cat ${machines}/$node.pid)" -n -u -m -- sh -c "$*"`,
  scp: `for to; do :; done
while [ $# -gt 1 ]; do
  path=\${to#*:}; case $path in */) path=$path$(basename "$1") ;; esac
  ssh "\${to%%:*}" "cat > $path" < "$1"; shift
done`,
  systemctl: `[ "$1 $2" = 'disable --now' ] && exec systemctl stop "$3"
for unit; do :; done
case $unit in daemon-reload | *.timer) exit 0 ;; esac
file=/etc/systemd/system/$unit.service; run=/run/$unit
of() { sed -n "s/^$1=-*//p" $file; }
begin() {
  cd "$(of WorkingDirectory)" || cd /
  command=$(of ExecStart | sed "s/%l/$(hostname)/; s/%%/%/g")
  exec timeout -k 9 900 setpriv --reuid="$(of User)" --regid="$(of User)" --clear-groups \\
    env -i PATH="$PATH" QUORATE_TIMEOUT=20s $(of Environment) $(cat "$(of EnvironmentFile)" 2>&-) sh -c "exec $command"
}
keep() {
  until [ -f $run.stopped ]; do begin & echo $! > $run.pid; wait $!; sleep 2; done
}
is_kept() { [ -n "$(cat $run.keeper 2>&-)" ] && [ -d /proc/$(cat $run.keeper) ]; }
case $1 in stop | restart)
  touch $run.stopped; pid=$(cat $run.pid); kill $pid
  while [ -d /proc/$pid ]; do sleep 0.1; done ;;
esac
[ "$1" = stop ] && exit
state=/var/lib/$(of StateDirectory); mkdir -p $state; chown "$(of User)" $state
cache=/var/cache/$(of CacheDirectory); mkdir -p $cache; chown "$(of User)" $cache
[ "$(of Type)" = oneshot ] && { (begin); exit; }
while [ -f $run.stopped ] && is_kept; do sleep 0.1; done
# Starting a running unit has no effect.
is_kept && exit
rm -f $run.stopped $run.pid
(exec >> /var/lib/$unit.log 2>&1 < /dev/null; keep) & echo $! > $run.keeper
# Until then it may still read the file with its environment.
until grep -qs timeout "/proc/$(cat $run.pid 2>&-)/comm"; do sleep 0.1; done`,
});

/** A generous timeout, because concurrent tests compete for CPU. */
const patience = { QUORATE_TIMEOUT: '20s' };
/** Timeout for one block of commands. */
const patienceSeconds = 240;

export class Machines {
  readonly #folder = temporaryFolder();
  readonly #holders: ChildProcess[] = [];
  readonly #names: string[] = [];

  /** Creates the operator's workstation and the named machines, at 10.0.0.1 and up. */
  static async start(names: readonly string[]): Promise<Machines> {
    const machines = new Machines();
    const { path } = machines.#folder;
    mkdirSync(join(path, 'bin'));
    for (const [name, script] of Object.entries(programs(path))) {
      writeFileSync(join(path, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    }
    await machines.#add('computer');
    await machines.run(
      'ip link add br0 type bridge; ip link set br0 up; ip addr add 10.0.0.254/24 dev br0',
    );
    for (const [index, name] of names.entries()) {
      await machines.#add(name);
      machines.#names.push(name);
      await machines.run(`
        ip link add to${name} type veth peer name eth0 netns "$(cat ${path}/${name}.pid)"
        ip link set to${name} master br0 up
        ssh root@${name} 'ip addr add 10.0.0.${index + 1}/24 dev eth0; ip link set eth0 up; ip link set lo up'`);
    }
    return machines;
  }

  /** Runs commands on the workstation and returns their output. @throws Error if one fails. */
  run(lines: string): Promise<string> {
    const [computer] = this.#holders;
    const place = ['-t', String(computer?.pid), '-n', '-u', '-m', '--'];
    const shell = spawn('timeout', [String(patienceSeconds), 'nsenter', ...place, 'bash', '-e'], {
      cwd: '/',
      env: {
        PATH: `/usr/local/bin:${process.env['PATH']}`,
        HOME: '/var/lib/home',
        NO_COLOR: '1',
        ...patience,
      },
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [shell.stdout, shell.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        output += chunk;
      });
    }
    shell.stdin.end(`umask 022; cd; ${lines}\n`);
    return new Promise((resolve, reject) => {
      shell.on('close', (code) => {
        if (code === 0) resolve(output);
        else reject(new Error(`exit code ${code} after:\n${output}`));
      });
    });
  }

  /** Replaces a failed machine with one that has an empty disk. */
  async replace(name: string): Promise<void> {
    // Kill the supervisor too, or it would start a second node on the replacement.
    await this.run(
      `ssh root@${name} 'kill -9 $(cat /run/quorate.keeper) -$(cat /run/quorate.pid)'`,
    );
    await this.run(
      `ssh root@${name} 'rm -rf /var/lib/quorate* /etc/quorate /etc/systemd/system/quorate* /run/*'`,
    );
  }

  async stop(): Promise<void> {
    const end = 'for pid in $(cat /run/*.pid /run/*.keeper); do kill $pid; done';
    for (const name of this.#names) {
      await this.run(`ssh root@${name} 'touch /run/quorate.stopped; ${end}' || true`);
    }
    for (const holder of this.#holders) holder.kill();
    this.#folder.remove();
  }

  async #add(name: string): Promise<void> {
    const { path } = this.#folder;
    const own = join(path, name);
    const begin = `
      hostname ${name}
      umask 022
      chmod -R a+rX ${path}/bin
      mkdir -p ${own}/lib/program/quorate ${own}/lib/program/node ${own}/lib/home ${own}/run ${own}/cache
      cp -a /etc ${own}/etc
      mount --bind ${own}/etc /etc
      mount --bind ${own}/lib /var/lib
      mount --bind ${own}/cache /var/cache
      mount --bind ${own}/run /run
      mount --bind -o ro "${nodePrefix}" /var/lib/program/node
      mount --bind ${path}/bin /usr/local/bin
      mount --bind "${root}" /var/lib/program/quorate
      echo $$ > ${path}/${name}.pid
      exec sleep 900`;
    const holder = spawn('unshare', ['--net', '--uts', '--mount', 'sh', '-ec', begin], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    this.#holders.push(holder);
    const isThere = () => spawnSync('test', ['-s', `${path}/${name}.pid`]).status === 0;
    await until(`${name} is there`, isThere);
  }
}
