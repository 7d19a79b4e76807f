import { existsSync } from 'node:fs';
import { Revocations } from '../../config/revocations.ts';
import { invalidUserName, isUserName } from '../../config/users-file.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import { readTextFile } from '../../runtime/text-file.ts';
import { CertificateFolder } from '../../tls/certificate-folder.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { optional, outputFlag, preset } from '../framework/flags.ts';
import { nodeFlags } from '../framework/node-flags.ts';
import { nonEmpty, readReplicas } from '../framework/readers.ts';
import { revocablesIn } from '../framework/revocables.ts';
import { warnTo } from '../framework/session.ts';
import { printRows } from '../framework/table.ts';
import { replicasPath } from '../framework/target.ts';

const usersDefault = 'users.txt';
const readDirectory = nonEmpty('--directory is empty: name a directory, or . for the current one');

/** `quorate certificates`: creates a CA and issues node and user certificates. */
export const certificatesCommand = defineCommand({
  names: ['certificates'],
  describe: 'Create or renew TLS certificates and show their expiry',
  positionals: {
    names: optional('users to issue client certificates for, as name[,name]', readUsers),
  },
  flags: {
    replicas: preset('replicas.txt', 'file that lists the nodes', replicasPath),
    directory: preset('certificates', 'directory for the CA and certificates', readDirectory),
    users: optional(
      `the users file, whose revoked certificates are not renewed [default: ${usersDefault}]`,
      String,
      'Security',
    ),
    clusterName: nodeFlags.clusterName,
    output: outputFlag,
  },
  examples: [['$0 certificates ada,ops', 'for the nodes of replicas.txt and two users']],
  notes:
    "Run this command monthly: it creates missing certificates and renews those that expire within 60 days, or that lack the node's host or the server name that all nodes share, CLUSTER.quorate.internal. Distribute the files in nodes/ and users/; nodes reload a changed certificate automatically. Keep the CA key, authority.key, private: it can issue any certificate.",
  writes: () => true,
  run: ({ replicas, names = [], users, directory, clusterName, output }, session) => {
    const warn = warnTo(session);
    const components = { clock: new SystemClock(), random: new SystemRandom(), warn };
    const folder = new CertificateFolder(components, directory, clusterName);
    folder.requireCluster();
    const nodes = readReplicas(replicas);
    const usersPath = users ?? usersDefault;
    const hasUsers = users !== undefined || existsSync(usersPath);
    const revocations = new Revocations(hasUsers ? readTextFile(usersPath) : '', usersPath);
    const isRevokedFile = (path: string): boolean =>
      revocablesIn(path).some((certificate) => revocations.includes(certificate));
    const certificates = folder.complete(nodes, names, isRevokedFile).map((each) => ({
      ...each,
      isRevoked: isRevokedFile(each.path),
    }));
    printRows(session, output, {
      json: certificates,
      head: ['for', 'name', 'days left', '', 'file'],
      rows: certificates.map((each) => {
        const { kind, name, daysLeft, isNew, isRevoked, path } = each;
        return [kind, name, daysLeft, isRevoked ? 'revoked' : isNew ? 'new' : '', path];
      }),
    });
    for (const { path } of certificates.filter(({ isRevoked }) => isRevoked))
      warn(
        `${path} is revoked in ${usersPath} and is not renewed: delete it, then issue a replacement if one is needed`,
      );
    // Renewing these silently would keep the identity of a decommissioned node valid.
    for (const name of folder.namesOf('node')) {
      if (nodes.some((node) => node.name === name)) continue;
      session.say(
        `warning: ${folder.pathOf('node', name)} is not renewed: pass --replicas with a file that lists ${name}, or delete it if the node has left`,
      );
    }
    return exitCodes.ok;
  },
});

function readUsers(text: string): readonly string[] {
  return text.split(',').map((name) => {
    if (isUserName(name)) return name;
    throw usageError(invalidUserName(name));
  });
}
