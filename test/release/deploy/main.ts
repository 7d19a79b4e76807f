/** Checks the image, the Compose file and the Helm chart. */
import { spawnSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '../../support/processes.ts';
import { readArguments } from '../read-arguments.ts';
import { buildImage } from './image.ts';

const controlPlaneTools = ['helm', 'kubectl', 'kube-apiserver', 'etcd', 'curl'];
const toolsOfCheck: Record<string, readonly string[]> = {
  'api-server': [...controlPlaneTools, 'git'],
  backup: ['helm'],
  compose: ['docker-compose', 'java', 'setpriv'],
  controller: [...controlPlaneTools, 'kube-controller-manager', 'setpriv'],
  pods: ['helm', 'curl', 'setpriv'],
};
const allChecks = Object.keys(toolsOfCheck);

const help = `npm run test:release -- deploy [CHECK...]: checks the image, the Compose file and the Helm chart

Runs the Dockerfile's steps, then each check in network, mount and PID namespaces of its own. Without
arguments, all checks run. They need root, ip, unshare and these tools on the PATH:

${allChecks.map((check) => `  ${check.padEnd(12)}${toolsOfCheck[check]?.join(', ')}\n`).join('')}`;

const chosen = readArguments(help, allChecks);
const checks = chosen.length > 0 ? chosen : allChecks;

function fail(message: string): never {
  process.stderr.write(`deploy: ${message}\n`);
  process.exit(2);
}

const tools = checks.flatMap((check) => toolsOfCheck[check] ?? []);
const missing = [...new Set(['ip', 'unshare', ...tools])].filter(
  (tool) => spawnSync('sh', ['-c', 'command -v "$0"', tool]).status !== 0,
);
if (missing.length > 0)
  fail(`not on the PATH: ${missing.join(', ')}; see docs/operate/containers.md`);
if (process.getuid?.() !== 0) fail('run as root, to create namespaces and switch users');

const folder = temporaryFolder();
try {
  chmodSync(folder.path, 0o755);
  const needsImage = checks.some((check) => check !== 'api-server' && check !== 'backup');
  const env = {
    ...process.env,
    TMPDIR: folder.path,
    KUBECONFIG: join(folder.path, 'no-kubeconfig'),
    DEPLOY_IMAGE: needsImage ? JSON.stringify(buildImage(folder.path)) : '',
  };
  for (const check of checks) {
    // The kernel kills whatever is left in a PID namespace when its first process exits.
    const isolation = ['--net', '--pid', '--mount-proc', '--kill-child'];
    const file = join(import.meta.dirname, `${check}.check.js`);
    const command = ['sh', '-c', 'ip link set lo up && "$@"', '-', process.execPath];
    const args = [...isolation, ...command, '--test-reporter=spec', file];
    if (spawnSync('unshare', args, { env, stdio: 'inherit' }).status !== 0) process.exitCode = 1;
  }
} finally {
  folder.remove();
}
