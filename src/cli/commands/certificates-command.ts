import { SystemClock } from '../../runtime/system-clock.ts';
import { SystemRandom } from '../../runtime/system-random.ts';
import { invalidUserName, isUserName } from '../../server/config/users-file.ts';
import { CertificateFolder } from '../../tls/certificate-folder.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes, usageError } from '../framework/exit-code.ts';
import { optional, outputFlag, preset } from '../framework/flags.ts';
import { nodeFlags } from '../framework/node-flags.ts';
import { readReplicas } from '../framework/readers.ts';
import { printRows } from '../framework/table.ts';
import { replicasPath } from '../framework/target.ts';

/** `quorate certificates`: creates a CA and issues node and user certificates. */
export const certificatesCommand = defineCommand({
  names: ['certificates'],
  describe: 'Create or renew TLS certificates and show their expiry',
  positionals: {
    users: optional('users to issue client certificates for, as name[,name]', readUsers),
  },
  flags: {
    replicas: preset('replicas.txt', 'file that lists the nodes', replicasPath),
    directory: preset('certificates', 'directory for the CA and certificates', String),
    clusterName: nodeFlags.clusterName,
    output: outputFlag,
  },
  examples: [['$0 certificates ada,ops', 'for the nodes of replicas.txt and two users']],
  notes:
    'Run this command monthly: it creates missing certificates and renews those that expire within 60 days. Distribute the files in nodes/ and users/; nodes reload a changed certificate automatically. Keep the CA key, authority.key, private: it can issue any certificate.',
  run: ({ replicas, users = [], directory, clusterName, output }, session) => {
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    const folder = new CertificateFolder(components, directory, clusterName);
    folder.requireCluster();
    const nodes = readReplicas(replicas);
    const certificates = folder.complete(nodes, users);
    printRows(session, output, {
      json: certificates,
      head: ['for', 'name', 'days left', '', 'file'],
      rows: certificates.map((each) => {
        const { kind, name, daysLeft, isNew, path } = each;
        return [kind, name, daysLeft, isNew ? 'new' : '', path];
      }),
    });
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
