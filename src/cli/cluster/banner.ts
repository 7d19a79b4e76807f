import { formatHostPort, type NodeAddress } from '../../server/config/replicas-file.ts';
import { countOf } from '../framework/progress-line.ts';
import { adminName, type LocalSecurity } from './local-security.ts';

/** What people read once a cluster runs: where it is, what to try, and what it is not. */
export function banner(
  replicas: readonly NodeAddress[],
  mode: string,
  {
    command,
    membership,
    storage,
    security,
  }: {
    /** What to type for `quorate` in this folder. */
    readonly command: string;
    readonly membership: string;
    readonly storage: string;
    /** `undefined` if everybody gets in. */
    readonly security: LocalSecurity | undefined;
  },
): readonly string[] {
  const at = (index: number) => {
    const replica = replicas[index % replicas.length];
    return replica === undefined ? '' : formatHostPort(replica);
  };
  const width = Math.max(...replicas.map(({ name }) => name.length));
  const identity = security && `  export QUORATE_CERTIFICATE=${security.credentials.certificate}`;
  const grpcurl = security
    ? `-cacert ${security.authority} -H "authorization: Bearer $(cat ${security.secretFile})"`
    : '-plaintext';
  return [
    `Quorate is ready: ${countOf(replicas.length, 'node')} on this machine, mode ${mode}.`,
    '',
    ...replicas.map((replica) => `  ${replica.name.padEnd(width)}  ${formatHostPort(replica)}`),
    '',
    'Try it from another terminal, in this folder:',
    '',
    ...(identity === undefined ? [] : [identity]),
    `  ${command} put 7 hello -s ${at(0)}`,
    `  ${command} get 7 --explain -s ${at(1)}`,
    `  grpcurl ${grpcurl} -d '{"key": 7, "consistency": "QUORUM"}' ${at(2)} quorate.v1.KeyValueService/Get`,
    '',
    `Membership: ${membership}`,
    `Storage: ${storage}`,
    `Security: ${describe(security)}`,
    '',
    'Type help to see what you can do with the nodes. Ctrl-C stops them all.',
    '',
    ...(security === undefined
      ? [`Watch the cluster: http://${at(0)}`]
      : [
          `Watch the cluster: https://${at(0)}, as ${adminName} with the secret in ${security.secretFile}`,
          `(browsers warn until they know ${security.authority})`,
        ]),
  ];
}

function describe(security: LocalSecurity | undefined): string {
  return security === undefined
    ? 'none; whoever reaches these ports can read and write. --secure closes them.'
    : `TLS, and only users get in; ${security.users} says who may do what.`;
}
