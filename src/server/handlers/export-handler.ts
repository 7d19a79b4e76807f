import type {
  ExportEntriesRequest,
  ExportEntriesResponse,
} from '../../../generated/quorate/v1/cluster.ts';
import { keyAfter } from '../../base/bytes.ts';
import type { RingView } from '../../model/ring.ts';
import { entryToWire, firstMessageOf } from '../../wire/entry-proto.ts';
import { keyFromWire } from '../../wire/key-proto.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { withLazyEntries } from './record-scans.ts';

interface ExportComponents {
  readonly coordinator: Coordinator;
  readonly ring: RingView;
}

/** Streams the newest record of every key. */
export async function* exportEntries(
  { ring, coordinator }: ExportComponents,
  { keyForm }: ExportEntriesRequest,
  clusterId?: string,
): AsyncIterable<ExportEntriesResponse> {
  const start = keyForm === undefined ? new Uint8Array() : keyAfter(keyFromWire(keyForm));
  for await (const records of coordinator.records({ start, end: undefined })) {
    for (let remaining = records; remaining.length > 0; ) {
      const sent = firstMessageOf(remaining);
      yield withLazyEntries({}, () =>
        sent.map((keyed) => entryToWire(keyed, ring.current, clusterId)),
      );
      remaining = remaining.slice(sent.length);
    }
  }
}
