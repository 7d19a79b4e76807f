import type {
  ExportEntriesRequest,
  ExportEntriesResponse,
} from '../../../generated/quorate/v1/cluster.ts';
import { keyAfter } from '../../base/bytes.ts';
import type { RingView } from '../../model/ring.ts';
import { entryToWire } from '../../wire/codecs/entry-proto.ts';
import { keyFromWire } from '../../wire/key-proto.ts';
import type { StreamContext } from '../api/request/engine.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { withLazyEntries } from './record-scans.ts';
import { splitPage } from './split-page.ts';

interface ExportComponents {
  readonly coordinator: Coordinator;
  readonly ring: RingView;
}

/** Streams the newest record of every key, as of one instant unless the request is live. */
export async function* exportEntries(
  { ring, coordinator }: ExportComponents,
  { keyForm, live = keyForm !== undefined }: ExportEntriesRequest,
  clusterId?: string,
  context: StreamContext = {},
  afterSnapshotMs?: number,
): AsyncIterable<ExportEntriesResponse> {
  const start = keyForm === undefined ? new Uint8Array() : keyAfter(keyFromWire(keyForm));
  const pages = live ? coordinator.records({ start, end: undefined }) : coordinator.instant();
  let isEmpty = true;
  for await (const records of pages) {
    isEmpty = false;
    for (const sent of splitPage(records, context)) {
      yield withLazyEntries({ oneInstant: !live }, () =>
        sent.map((keyed) => entryToWire(keyed, ring.current, clusterId, afterSnapshotMs)),
      );
    }
  }
  if (isEmpty && !live) yield { entries: [], oneInstant: true };
}
