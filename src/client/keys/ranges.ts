/** Validates and starts a view's lists and watches, and decodes their results. */
import type { KeyValue } from '../../../generated/quorate/v1/key_value.ts';
import type { QuorateError } from '../../base/quorate-error.ts';
import type { ConsistencyLevel } from '../../model/consistency-level.ts';
import type { PlainValue } from '../../wire/value-proto.ts';
import type { Calls } from '../routing/calls.ts';
import { toListedResult } from '../transport/responses.ts';
import {
  checkOptions,
  checkRange,
  listOptions,
  listRange,
  watchOptions,
  watchRange,
} from './checked-arguments.ts';
import { type DeprecatedConnectOptions, encodeNumberKey } from './deprecated.ts';
import type { CallOptions } from './key-view.ts';
import { ListCall } from './list-call.ts';
import type {
  Change,
  ListedEntry,
  ListedKey,
  ListRange,
  TextOrBytes,
  WatchOptions,
  WatchRange,
} from './range-options.ts';
import { isInBytes, keyInView, listRequest, watchRequest } from './range-requests.ts';
import { WatchCall } from './watch-call.ts';

/** The view whose keys are listed or watched. */
export interface RangeView<T> extends DeprecatedConnectOptions {
  readonly calls: Pick<Calls, 'follow'>;
  readonly prefix: string;
  readonly consistency: ConsistencyLevel;
  readonly timeoutMs: number;
  readonly decode: (value: PlainValue) => T;
}

/** Implements `KeyView.list`. */
export function list<T>(
  view: RangeView<T>,
  range: ListRange<TextOrBytes>,
  given: CallOptions,
): AsyncIterable<ListedKey<TextOrBytes> | ListedEntry<T, TextOrBytes>> {
  checkRange(range, listRange);
  const options = checkOptions(given, listOptions);
  const { consistency = view.consistency, timeoutMs = view.timeoutMs, signal } = options;
  const inBytes = isInBytes(range);
  const itemOf = (entry: KeyValue) => entryOf(view, entry, inBytes);
  const call = new ListCall(listRequest(view.prefix, range, consistency), itemOf);
  return view.calls.follow(call, timeoutMs, signal);
}

/**
 * Implements `KeyView.watch`.
 *
 * @param onProblem called with the error that interrupts the watch, and with `undefined` on
 * recovery.
 */
export function watch<T>(
  view: RangeView<T>,
  given: WatchRange<TextOrBytes>,
  options: WatchOptions,
  onProblem?: (problem: QuorateError | undefined) => void,
): AsyncIterable<Change<T, TextOrBytes>> {
  checkRange(given, watchRange);
  const range =
    given.key === undefined ? given : { ...given, key: encodeNumberKey(given.key, view) };
  checkOptions(options, watchOptions);
  const inBytes = isInBytes(range);
  const itemOf = (change: KeyValue) => changeOf(view, change, inBytes);
  const call = new WatchCall(watchRequest(view.prefix, range), itemOf, onProblem);
  return view.calls.follow(call, Number.POSITIVE_INFINITY, options.signal);
}

function changeOf<T>(
  view: RangeView<T>,
  change: KeyValue,
  inBytes: boolean,
): Change<T, TextOrBytes> {
  const entry = entryOf(view, change, inBytes);
  return 'value' in entry ? { type: 'put', ...entry } : { type: 'delete', ...entry };
}

function entryOf<T>(
  { prefix, decode }: RangeView<T>,
  entry: KeyValue,
  inBytes: boolean,
): ListedKey<TextOrBytes> | ListedEntry<T, TextOrBytes> {
  const { key, value, ...rest } = toListedResult(entry);
  return { key: keyInView(prefix, key, inBytes), ...(value && { value: decode(value) }), ...rest };
}
