import { formatHostPort, type NodeAddress } from '../../model/node-address.ts';
import { countOf } from '../framework/progress-line.ts';
import { adminName, type LocalSecurity } from './local-security.ts';

/** The startup banner of a local cluster: addresses, sample commands and configuration. */
export function banner(
  replicas: readonly NodeAddress[],
  mode: string,
  {
    command,
    membership,
    storage,
    security,
  }: {
    /** How to invoke Quorate from the current directory. */
    readonly command: string;
    readonly membership: string;
    readonly storage: string;
    /** `undefined` without `--secure`. */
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
    'Type help for commands that control the nodes. Ctrl-C stops them all.',
    '',
    ...(security === undefined
      ? [`Watch the cluster: http://${at(0)}`]
      : [
          `Watch the cluster: https://${at(0)}, as ${adminName} with the secret in ${security.secretFile}`,
          `(browsers warn until they trust ${security.authority})`,
        ]),
  ];
}

function describe(security: LocalSecurity | undefined): string {
  return security === undefined
    ? 'none; anyone who can reach these ports can read and write. See --secure.'
    : `TLS with authentication; permissions are in ${security.users}.`;
}
