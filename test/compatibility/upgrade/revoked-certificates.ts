/**
 * The `security/` folder of a golden fixture: a users file with revocations, and the certificates
 * that they do and do not cover, without private keys.
 */
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

export const revokedCertificates = ['ada.pem', 'replica3.pem'];
export const validCertificates = ['ada-replacement.pem', 'bob.pem', 'replica0.pem'];

/** Issues and revokes the certificates with `program`. */
export async function writeRevokedCertificates(
  program: string,
  folder: string,
  replicasFile: string,
): Promise<void> {
  const run = (...words: readonly string[]) =>
    execFileSync(process.execPath, [program, ...words], { cwd: folder });
  const issue = () => run('certificates', 'ada,bob', '--replicas', replicasFile);
  const keep = (issued: string, name: string) => {
    const path = join(folder, 'certificates', issued);
    writeFileSync(join(folder, name), new X509Certificate(readFileSync(path)).toString());
    rmSync(path);
  };
  mkdirSync(folder);
  issue();
  for (const user of ['ada', 'bob']) run('user', 'add', user, 'admin', '--certificate-only');
  for (const user of ['ada', 'bob']) keep(`users/${user}.pem`, `${user}.pem`);
  for (const node of ['replica0', 'replica3']) keep(`nodes/${node}.pem`, `${node}.pem`);
  for (const name of revokedCertificates) run('user', 'revoke', name);
  // Validity begins at a whole second, and that of the replacement must begin later.
  await sleep(1_000);
  issue();
  keep('users/ada.pem', 'ada-replacement.pem');
  rmSync(join(folder, 'certificates'), { recursive: true });
}
