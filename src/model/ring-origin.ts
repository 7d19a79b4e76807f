import { partitionerNamed, partitionerNames, tokenCount } from './partitioner.ts';
import { Ring } from './ring.ts';

/** Reconstructs a cluster's initial ring from {@link Ring.origin}. */
export function ringOfOrigin(text: string): Ring | undefined {
  const [, epoch, name, replicationFactor, ranges = '', labels = ''] = pattern.exec(text) ?? [];
  const partitioner = partitionerNames.find((known) => known === name);
  const owners = ranges.split(',').flatMap((range) => {
    const [, first = 0, last = -1, owner = ''] = /^(\d+)-(\d+):(.+)$/.exec(range) ?? [];
    const count = Math.max(0, Math.min(Number(last) - Number(first) + 1, tokenCount));
    return Array<string>(count).fill(owner);
  });
  if (partitioner === undefined || owners.length !== tokenCount) return undefined;
  return new Ring({
    epoch: Number(epoch),
    partitioner: partitionerNamed(partitioner),
    replicationFactor: Number(replicationFactor),
    owners,
    zones: new Map(
      [...labels.matchAll(/([^,=]+)=([^,]+)/g)].map(([, node = '', zone = '']) => [node, zone]),
    ),
  });
}

const pattern =
  /^epoch=(\d+) partitioner=(\S+) replication-factor=(\d+) owners=(\S+)(?: zones=(\S+))?$/;
