import { useMemo, useState } from 'preact/hooks';
import { formatKey } from '../src/config/key-spelling.ts';
import {
  formatWaiters,
  holderLabel,
  type LockKind,
  type LockRow,
  lockKinds,
} from '../src/model/lock-listing.ts';
import { formatSpan } from './format.ts';
import { type ListedLocks, listLocks } from './list-locks.ts';
import { usePoll } from './use-poll.ts';

interface LockPanelProps {
  /** Whether the node that serves the page is not responding. */
  readonly isSilent: boolean;
  /** Identifies the user's permissions. */
  readonly access: string | undefined;
}

/** Lists the locks and elections that the user may read, with their holders and waiters. */
export function LockPanel({ isSilent, access }: LockPanelProps) {
  const [prefix, setPrefix] = useState('');
  const lists = useLocks(prefix, { isSilent, access });
  return (
    <section class="card locks" aria-label="Locks and elections">
      <h2>Locks and elections</h2>
      <input
        aria-label="Name prefix"
        placeholder="name prefix"
        onInput={({ currentTarget }) => setPrefix(currentTarget.value)}
        maxLength={1000}
        autocapitalize="off"
        spellcheck={false}
      />
      {lists.some(({ rows }) => rows.length > 0) && (
        <table>
          <thead>
            <tr>
              <th>Name</th>
              <th>Holder</th>
              <th class="number">Expires in</th>
              <th class="number">Waiters</th>
            </tr>
          </thead>
          <tbody>
            {lists.flatMap(({ rows, listedAtMs }) =>
              rows.map((row) => (
                <Row key={`${row.kind}${row.name}`} row={row} nowMs={listedAtMs} />
              )),
            )}
          </tbody>
        </table>
      )}
      {notesOf(lists, prefix).map((note) => (
        <p key={note} class="faint">
          {note}
        </p>
      ))}
    </section>
  );
}

function useLocks(prefix: string, { isSilent, access }: LockPanelProps): readonly ListedLocks[] {
  const [lists, setLists] = useState<readonly ListedLocks[]>([]);
  // The node writes denials to its audit log, so a denied list waits for new permissions.
  const denied = useMemo(() => new Map<LockKind, ListedLocks>(), [prefix, access]);
  const load = async (signal: AbortSignal) => {
    const listed = await Promise.all(
      lockKinds.map((kind) => denied.get(kind) ?? listLocks(kind, prefix, signal)),
    );
    for (const list of listed) if (list.isDenied) denied.set(list.kind, list);
    if (!signal.aborted) setLists(listed);
  };
  const hasFailed = usePoll(load, [prefix, isSilent, access]);
  if (!hasFailed && !isSilent) return lists;
  const problem = 'the node is not responding';
  return lockKinds.map((kind) => ({ kind, rows: [], isTruncated: false, listedAtMs: 0, problem }));
}

/** Explains an empty or incomplete table. */
function notesOf(lists: readonly ListedLocks[], prefix: string): readonly string[] {
  const scope = prefix === '' ? '' : ' with this prefix';
  return lists.flatMap(({ kind, rows, isTruncated, isDenied, problem }) => {
    if (isDenied) return `Your roles do not allow reading ${kind}s${scope}.`;
    if (problem !== undefined) return `The ${kind}s cannot be listed: ${problem}`;
    if (isTruncated) return `The list of ${kind}s is truncated: type a longer prefix.`;
    return rows.length === 0 ? `No ${kind}s${scope}.` : [];
  });
}

/** Labels can be as long as values. */
const shorten = (label: string) => label.replace(/^(.{200}).+/su, '$1…');

/** The remaining time does not count down between polls, because the holder may have renewed. */
function Row({ row, nowMs }: { readonly row: LockRow; readonly nowMs: number }) {
  const { kind, name, state, holder, expireTimeMs } = row;
  const expiry = expireTimeMs === undefined ? 'never' : formatSpan(expireTimeMs - nowMs);
  const expiryLabel = expireTimeMs === undefined ? 'expires' : 'expires in';
  return (
    <tr>
      <th scope="row">
        <bdi>{formatKey(name)}</bdi> {kind === 'election' && <span class="tag">election</span>}
      </th>
      <td class="holder">
        {holder === undefined ? (
          <span class={state === 'free' ? 'tag' : 'tag warning'}>
            {state === 'free' ? 'free' : 'foreign value'}
          </span>
        ) : (
          <bdi>{shorten(formatKey(holderLabel(holder)))}</bdi>
        )}
      </td>
      <td class={state === 'free' ? 'number none' : 'number'} data-label={expiryLabel}>
        {state === 'free' ? '–' : expiry}
      </td>
      <td class="number" data-label="waiters">
        {formatWaiters(row)}
      </td>
    </tr>
  );
}
