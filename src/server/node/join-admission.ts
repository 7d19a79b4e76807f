import type { JoinRequest, JoinResponse } from '../../../generated/quorate/internal/v1/peer.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { formatHostPort, type NodeAddress, peerPortOf } from '../../model/node-address.ts';
import { tokenCount } from '../../model/partitioner.ts';
import { Ring } from '../../model/ring.ts';
import { parseZoneName } from '../../model/zones.ts';
import { shortId } from '../../runtime/random.ts';
import { connectionProblem } from '../../wire/transport-failure.ts';
import { isNodeName } from '../config/replicas-file.ts';
import type { AddressBook } from '../handlers/address-book.ts';
import type { OwnData } from '../peers/data-history.ts';
import { protocolVersion, refuseWithoutZones } from '../peers/handshake.ts';
import type { LinkSet } from '../peers/link-set.ts';
import type { NodeContext } from '../protocol/node-context.ts';
import { withNode } from '../ring/ring-nodes.ts';
import { formatRing } from '../ring/ring-text.ts';
import { requireZoneSupport } from '../ring/zone-plan.ts';
import type { RingChanges } from '../topology/ring-changes.ts';
import { dial } from './joining.ts';

/**
 * Lets nodes into the ring that are not in the replicas file. Each must be the only one of its name, and the
 * others must be able to call it: it shows a sign at the address that it gives, before anything is changed.
 */
export interface AdmissionComponents extends NodeContext {
  readonly addresses: AddressBook;
  readonly clusterName: string;
  readonly isDurable: boolean;
  /** Whether this node is completing a snapshot restore; see ClusterRestore. */
  readonly isRestoring: () => boolean;
  readonly links: LinkSet;
  readonly ownData: OwnData;
  readonly ringChanges: RingChanges;
}

const reachMsMax = 2_000;

export class JoinAdmission {
  readonly #components: AdmissionComponents;

  constructor(components: AdmissionComponents) {
    this.#components = components;
  }

  /** @param proven the node that the caller's certificate names, where certificates are asked for. */
  async admit(request: JoinRequest, proven: string | undefined): Promise<JoinResponse> {
    const { addresses, logger, ownData, ring } = this.#components;
    const { node: name, host, port, zone } = request;
    const address = { name, host, port, zone };
    try {
      if (zone !== undefined) parseZoneName(zone);
      const refusal =
        this.#refuseStranger(request, proven) ??
        (await this.#refuseUnreachable(address, request.sign)) ??
        (await this.#enter(address, request));
      if (refusal !== undefined) {
        logger.warn('a node may not join', { node: name, reason: refusal });
        return { refusal, ring: '', clusterId: '' };
      }
      logger.info('a node has joined the ring', { node: name, address: formatHostPort(address) });
      // The ring of a restored cluster may still have the addresses from the snapshot.
      const located = new Ring({ ...ring.current, addresses: addresses.all });
      return {
        refusal: '',
        ring: formatRing(request.isRebuilding ? located : ring.current),
        clusterId: ownData.clusterId,
      };
    } catch (error: unknown) {
      return { refusal: QuorateError.from(error).message, ring: '', clusterId: '' };
    }
  }

  /** Whether it means this cluster, and is who it says. */
  #refuseStranger(request: JoinRequest, proven: string | undefined): string | undefined {
    const { clusterName, isDurable, node, ownData } = this.#components;
    const { node: name } = request;
    if (request.protocolVersion !== protocolVersion) {
      return `${node} speaks peer protocol ${protocolVersion}, ${name} speaks ${request.protocolVersion}: run the same version of Quorate on both`;
    }
    if (proven !== undefined && proven !== name) {
      return `${name} comes with the certificate of ${proven}: give it its own, which quorate certificates makes`;
    }
    if (request.clusterName !== clusterName) {
      return `${node} is in cluster "${clusterName}", not in "${request.clusterName}": name the right one with --cluster-name, or another node with --join`;
    }
    if (ownData.clusterId === '' && !this.#isRestoredPeer(request)) {
      return `${node} is in no cluster yet: wait until it is ready`;
    }
    if (request.clusterId !== '' && request.clusterId !== ownData.clusterId) {
      return `the data of ${name} belongs to cluster ${shortId(request.clusterId)}, and this is ${shortId(ownData.clusterId)}: start it with another --data-dir`;
    }
    if (isDurable) return undefined;
    return 'the nodes of this cluster keep all in memory and would forget who has joined: it cannot grow';
  }

  /** Has the others decide on it. @returns why its name or address is not free, even if only since just now. */
  async #enter(address: NodeAddress, request: JoinRequest): Promise<string | undefined> {
    const { addresses, links, ringChanges } = this.#components;
    if (this.#isRestoredPeer(request)) {
      addresses.relocate(address);
      return undefined;
    }
    let refusal: string | undefined;
    await ringChanges.decide((now) => {
      const isLabelling = address.zone !== undefined && !now.nodes.includes(address.name);
      if (isLabelling) requireZoneSupport(now, links.capabilities);
      refusal =
        this.#refuseName(address, request) ??
        refuseWithoutZones(now, address.name, request.capabilities)?.message;
      const isThere = isSamePlace(addresses.find(address.name), address);
      return refusal !== undefined || isThere ? undefined : withNode(now, address, addresses.all);
    });
    return refusal;
  }

  #isRestoredPeer({ node, isRebuilding }: JoinRequest): boolean {
    const { addresses, isRestoring } = this.#components;
    return isRebuilding && isRestoring() && addresses.find(node) !== undefined;
  }

  /** Whether the name and the address are free, or its own. */
  #refuseName(address: NodeAddress, request: JoinRequest): string | undefined {
    const { addresses, links } = this.#components;
    const { name } = address;
    if (!isNodeName(name)) {
      return `"${name}" cannot be the name of a node; use 1 to 63 of the characters A-Z a-z 0-9 . _ -`;
    }
    const neighbour = addresses.all.find((each) => isSamePlace(each, address));
    if (neighbour !== undefined && neighbour.name !== name) {
      return `${formatHostPort(address)} is the address of ${neighbour.name}: give ${name} another port`;
    }
    const known = addresses.find(name);
    if (known === undefined && addresses.all.length >= tokenCount) {
      return `the ring has ${tokenCount} nodes, the most that it can have: take one out first, with quorate ring leave`;
    }
    // At the same address only one process can show the sign.
    if (neighbour !== undefined) return undefined;
    const isItself = request.clusterId !== '' || request.isRebuilding;
    if (known !== undefined && (!isItself || links.isLive(name))) {
      return `there is a node ${name} already, at ${formatHostPort(known)}: choose another name, or stop that one and start ${name} with its data directory, or with --rebuild if that is lost`;
    }
    // The others would look for it where the file says, even if it had left.
    const listed = addresses.inFile(name);
    if (listed === undefined || isSamePlace(listed, address)) return undefined;
    return `the replicas file has ${name} at ${formatHostPort(listed)}: correct it there, on every node, or choose another name`;
  }

  /** Whether it can be called at the address that it gives. */
  async #refuseUnreachable(address: NodeAddress, sign: string): Promise<string | undefined> {
    const problem = await this.#look(address, sign);
    if (problem === undefined) return undefined;
    const place = formatHostPort({ host: address.host, port: peerPortOf(address) });
    return `${this.#components.node} cannot reach ${address.name} at ${place} (${problem}): open that port for the other nodes, or say with --host by which name or address they reach the machine`;
  }

  #look(address: NodeAddress, sign: string): Promise<string | undefined> {
    return new Promise((resolve) => {
      let heard = '';
      const place = { host: address.host, port: peerPortOf(address) };
      const socket = dial(this.#components.clock, place, reachMsMax);
      socket.on('data', (bytes) => {
        heard += bytes.toString('latin1');
        if (heard.length >= sign.length) socket.destroy();
      });
      socket.on('error', ({ message }) => resolve(connectionProblem(message)));
      socket.on('close', () => resolve(heard === sign ? undefined : 'another process answers'));
    });
  }
}

function isSamePlace(left: NodeAddress | undefined, right: NodeAddress): boolean {
  return left?.host === right.host && left.port === right.port;
}
