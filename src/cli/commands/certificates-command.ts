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

/** `quorate certificates`: an authority, and a certificate for each node and user. */
export const certificatesCommand = defineCommand({
  names: ['certificates'],
  describe: 'Make or renew the certificates of a cluster, and show how long they last',
  positionals: {
    users: optional('users who get a certificate too, as name[,name]', readUsers),
  },
  flags: {
    replicas: preset('replicas.txt', 'file with the nodes', replicasPath),
    directory: preset('certificates', 'where they are kept', String),
    clusterName: nodeFlags.clusterName,
    output: outputFlag,
  },
  examples: [['$0 certificates ada,ops', 'for the nodes of replicas.txt, and two people']],
  notes:
    'Run it again whenever you like, for example once a month: it makes what is missing, and renews what ends within 60 days. Give each node its file in nodes/ and each user theirs in users/; nodes notice a new one by themselves. Keep authority.key to yourself: whoever has it can make any certificate.',
  run: ({ replicas, users = [], directory, clusterName, output }, session) => {
    const components = { clock: new SystemClock(), random: new SystemRandom() };
    const folder = new CertificateFolder(components, directory, clusterName);
    folder.requireCluster();
    const held = folder.complete(readReplicas(replicas), users);
    printRows(session, output, {
      json: held,
      head: ['for', 'name', 'days left', '', 'file'],
      rows: held.map((each) => {
        const { kind, name, daysLeft, isNew, path } = each;
        return [kind, name, daysLeft, isNew ? 'new' : '', path];
      }),
    });
    return exitCodes.ok;
  },
});

function readUsers(text: string): readonly string[] {
  return text.split(',').map((name) => {
    if (isUserName(name)) return name;
    throw usageError(invalidUserName(name));
  });
}
