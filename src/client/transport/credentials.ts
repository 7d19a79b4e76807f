import type { X509Certificate } from 'node:crypto';
import { isIP, type Socket } from 'node:net';
import { type ChannelCredentials, Metadata } from '@grpc/grpc-js';
import { ownedBytes } from '../../base/bytes.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import type { Proof } from '../../model/proof.ts';
import { loadClientIdentity } from '../../tls/client-identity.ts';
import { type IdentityFiles, isKeyMaterial, type PemSource } from '../../tls/identity-files.ts';
import { connectWithTls } from '../../tls/proof.ts';
import { SecureCredentials } from '../../tls/secure-credentials.ts';

/** How a client authenticates itself and the nodes. `certificate` or `tlsCa` enables TLS. */
export interface Credentials<Pem extends PemSource = string> extends IdentityFiles<Pem> {
  /** The cluster that node certificates must name; by default the one in the client's certificate. */
  readonly tlsCluster?: string | undefined;
  /**
   * The host name of a proxy that terminates TLS. The client sends it as SNI, and accepts a certificate
   * for this name from a trusted CA in place of a node certificate.
   */
  readonly tlsServerName?: string | undefined;
  /** The API token that `quorate user add` printed. */
  readonly secret?: string | undefined;
}

const credentialNames = [
  'certificate',
  'tlsKey',
  'tlsCa',
  'tlsCluster',
  'tlsServerName',
  'secret',
] as const satisfies readonly (keyof Credentials)[];

/** Picks the credentials that are set in a larger set of options. */
export function credentialsOf<Pem extends PemSource = string>(
  options: Credentials<Pem>,
): Partial<
  Record<keyof IdentityFiles, Pem> & Record<Exclude<keyof Credentials, keyof IdentityFiles>, string>
> {
  const given = credentialNames.filter((name) => options[name] !== undefined);
  return Object.fromEntries(given.map((name) => [name, options[name]]));
}

/** Converts PEM text to bytes, so that every string is a path, and copies bytes, which a caller may wipe. */
export function withOwnedPem(credentials: Credentials<PemSource>): Credentials<PemSource> {
  const own = (source: PemSource | undefined): PemSource | undefined =>
    source === undefined || (typeof source === 'string' && !isKeyMaterial(source))
      ? source
      : ownedBytes(Buffer.from(source));
  const { certificate, tlsKey, tlsCa } = credentials;
  return { ...credentials, certificate: own(certificate), tlsKey: own(tlsKey), tlsCa: own(tlsCa) };
}

/**
 * Reports a local mistake now, instead of as a retryable failure of each connection.
 *
 * @returns whether the credentials enable TLS.
 * @throws QuorateError CONFIGURATION for unusable files or options.
 */
export function checkCredentials(credentials: Credentials<PemSource>): boolean {
  if (credentials.certificate !== undefined || credentials.tlsCa !== undefined) {
    loadClientIdentity(credentials);
    return true;
  }
  const [option] = Object.keys(credentialsOf(credentials));
  if (option === undefined) return false;
  const problem = option === 'secret' ? 'a secret is only sent over TLS' : `${option} requires TLS`;
  const message = `${problem}: also specify the cluster's certificate`;
  throw new QuorateError('CONFIGURATION', { mayHaveApplied: false }, message);
}

/**
 * @param onProblem receives the reason for each failed TLS handshake.
 * @param onSocket receives the TCP socket of each new connection.
 * @throws QuorateError CONFIGURATION for unusable files or options.
 */
export function channelCredentials(
  credentials: Credentials<PemSource>,
  onProblem: (reason: string) => void,
  onSocket: (socket: Socket) => void = () => undefined,
): ChannelCredentials {
  if (!checkCredentials(credentials)) return plaintextCredentials(onSocket);
  const { tlsServerName } = credentials;
  return new SecureCredentials(async (socket, host) => {
    onSocket(socket);
    try {
      const identity = loadClientIdentity(credentials);
      const cluster = credentials.tlsCluster ?? identity.own?.name?.cluster;
      const verify = (proof: Proof, verified: X509Certificate | undefined): string | undefined =>
        proof.name === undefined && verified !== undefined
          ? proxyProblem(verified, tlsServerName)
          : nodeProblem(proof, cluster);
      return {
        socket: await connectWithTls(socket, identity, verify, tlsServerName ?? host),
        secure: true,
      };
    } catch (error: unknown) {
      onProblem(error instanceof Error ? error.message : String(error));
      throw error;
    }
  });
}

/** gRPC's own insecure credentials do not expose the socket. */
function plaintextCredentials(onSocket: (socket: Socket) => void): ChannelCredentials {
  return new SecureCredentials(async (socket) => {
    onSocket(socket);
    return { socket, secure: false };
  }, false);
}

/** Whether a header can carry an API token, once surrounding whitespace is removed. */
export function isSendableSecret(secret: string): boolean {
  return /^[ -~]*$/.test(secret.trim());
}

/** The metadata that every call carries. @throws QuorateError CONFIGURATION for an invalid token. */
export function callMetadata({ secret }: Pick<Credentials, 'secret'>): Metadata {
  const metadata = new Metadata();
  if (secret === undefined) return metadata;
  // The error from `Metadata.set` would quote the token.
  if (!isSendableSecret(secret)) {
    const message = 'the API token (secret) must be one line of printable ASCII characters';
    throw new QuorateError('CONFIGURATION', { mayHaveApplied: false }, message);
  }
  // A token that was read from a file usually ends with a newline.
  metadata.set('authorization', `Bearer ${secret.trim()}`);
  return metadata;
}

function nodeProblem(proof: Proof, expectedCluster: string | undefined): string | undefined {
  if (proof.name === undefined) return `it is not a node of this cluster: ${proof.problem}`;
  const { cluster, kind, name } = proof.name;
  if (kind !== 'node') return `its certificate belongs to the user ${name}, not to a node`;
  if (cluster !== (expectedCluster ?? cluster)) {
    return `its certificate is for cluster ${cluster}, but this client expects ${expectedCluster} (--tls-cluster)`;
  }
  return proof.isOld ? `the certificate of ${name} has expired: renew it` : undefined;
}

function proxyProblem(
  certificate: X509Certificate,
  serverName: string | undefined,
): string | undefined {
  if (serverName === undefined) {
    return 'its certificate does not name a node; for a proxy that terminates TLS, set --tls-server-name (tlsServerName)';
  }
  const match =
    isIP(serverName) === 0 ? certificate.checkHost(serverName) : certificate.checkIP(serverName);
  return match === undefined ? `its certificate is not valid for ${serverName}` : undefined;
}
