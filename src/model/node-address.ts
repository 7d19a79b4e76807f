import { QuorateError } from '../base/quorate-error.ts';
import { quote } from '../base/quote.ts';

/** A node's name and address. */
export interface NodeAddress {
  readonly name: string;
  readonly host: string;
  /** The client port. */
  readonly port: number;
  /** By default derived from the client port; see {@link peerPortOf}. */
  readonly peerPort?: number | undefined;
  /** The zone with which the node enters the ring. From then on `Ring.zones` is authoritative. */
  readonly zone?: string | undefined;
}

export const portMax = 65_535;
export const peerPortOffset = 10_000;
/** Wildcard bind addresses. */
export const everyHost: readonly string[] = ['0.0.0.0', '::'];

/** The port for peers. The offset is subtracted where adding it would exceed the highest port. */
export function peerPortOf({
  port,
  peerPort,
}: Partial<NodeAddress> & Pick<NodeAddress, 'port'>): number {
  return (
    peerPort ?? (port + peerPortOffset <= portMax ? port + peerPortOffset : port - peerPortOffset)
  );
}

/** Formats an address as `host:port`, with an IPv6 host in brackets. */
export function formatHostPort(address: { readonly host: string; readonly port: number }): string {
  const host = address.host.includes(':') ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

/**
 * Parses `host:port`, with an IPv6 address in brackets, and formats it again. A host name is converted
 * to lower case; an IPv6 address keeps its spelling.
 *
 * @throws QuorateError CONFIGURATION for any other text.
 */
export function parseHostPort(text: string): string {
  const colon = text.lastIndexOf(':');
  const hostText = text.slice(0, Math.max(colon, 0));
  const port = parsePort(text.slice(colon + 1));
  const host =
    hostText.includes(':') && !hostText.startsWith('[') ? undefined : parseHost(hostText);
  if (colon > 0 && port !== undefined && host !== undefined) return formatHostPort({ host, port });
  throw new QuorateError(
    'CONFIGURATION',
    { text },
    `${quote(text)} is not host:port: write for example 127.0.0.1:9090 or [::1]:9090`,
  );
}

/** Parses a port number; `undefined` if the text is not one. */
export function parsePort(text: string): number | undefined {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  return port >= 1 && port <= portMax ? port : undefined;
}

/** Parses a host and strips the brackets of an IPv6 address; `undefined` if it is not a host. */
export function parseHost(text: string): string | undefined {
  const inside = /^\[([^\]]*)\]$/.exec(text)?.[1];
  const host = inside ?? text;
  const isIpv6 = /^[0-9a-fA-F:.]+(%[\w.-]+)?$/.test(host) && host.split(':').length > 2;
  if (isIpv6) return host;
  return inside === undefined && /^[\w.-]+$/.test(host) ? host.toLowerCase() : undefined;
}

/** Whether two addresses have the same host and client port. */
export function isSameAddress(left: NodeAddress | undefined, right: NodeAddress): boolean {
  return left?.host === right.host && left.port === right.port;
}

/** A host and port, and the IP addresses that the host last resolved to. */
export interface ResolvedEndpoint extends Pick<NodeAddress, 'host' | 'port'> {
  readonly ips: readonly string[];
}

/** Formats an endpoint as `host:port`, followed by the IP addresses of a host name. */
export function formatEndpoint(endpoint: ResolvedEndpoint): string {
  const ips = endpoint.ips.filter((ip) => ip !== endpoint.host);
  return `${formatHostPort(endpoint)}${ips.length > 0 ? ` (${ips.join(', ')})` : ''}`;
}

/** Whether only the local machine can reach an IP address. */
export function isLoopback(ip: string): boolean {
  return ip === '::1' || /^(::ffff:)?127\./.test(ip);
}
