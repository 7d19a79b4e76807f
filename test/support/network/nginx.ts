import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder, until } from '../processes.ts';
import { skipWithoutTool } from '../requirements.ts';

const program = process.env['NGINX_BIN'] ?? 'nginx';

export const skipWithoutNginx = skipWithoutTool(program);

/** Starts nginx with the given content of its `http` block. @returns a function that stops it. */
export async function startNginx(servers: string): Promise<() => Promise<void>> {
  const folder = temporaryFolder();
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (name) => `${name}_temp_path ${name};`,
  );
  const config = `daemon off; master_process off; pid pid; error_log log; events {} http { access_log off; ${paths.join(' ')}\n${servers}\n}`;
  writeFileSync(join(folder.path, 'nginx.conf'), config);
  const child = spawn(program, ['-p', folder.path, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: 'inherit',
  });
  const exited = once(child, 'exit');
  await until('nginx listens', () => existsSync(join(folder.path, 'pid')));
  return async () => {
    child.kill('SIGKILL');
    await exited;
    folder.remove();
  };
}

/** deploy/nginx/quorate.conf with its ports replaced. */
export function shippedConfig(
  nodePorts: readonly number[],
  httpPort: number,
  grpcPort: number,
): string {
  const [first, second, third] = nodePorts;
  const ports: Record<string, number | undefined> = {
    8080: httpPort,
    8090: grpcPort,
    9090: first,
    9091: second,
    9092: third,
  };
  const config = readFileSync(
    new URL('../../../../deploy/nginx/quorate.conf', import.meta.url),
    'utf8',
  );
  return config.replace(/(?<=127\.0\.0\.1:)\d+/g, (port) => String(ports[port]));
}
