import type { TargetedKeyboardEvent, TargetedMouseEvent } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ConsistencyLevel } from '../src/model/consistency-level.ts';
import { useKeys } from './use-keys.ts';

interface KeyListProps {
  readonly prefix: string;
  readonly level: ConsistencyLevel;
  /** Whether the node that serves the page is not responding. */
  readonly isSilent: boolean;
  /** Identifies the user's permissions. */
  readonly access: string | undefined;
  /** The key whose value is shown. */
  readonly chosen: string | undefined;
  /** The outcome of the last write. The list reloads when it changes. */
  readonly written: unknown;
  readonly onChoose: (key: string) => void;
}

const pageKeys = 50;

/** A selectable list of the keys with a prefix. */
export function KeyList({ chosen, written, onChoose, ...query }: KeyListProps) {
  const { prefix } = query;
  const [limit, setLimit] = useState(pageKeys);
  useEffect(() => setLimit(pageKeys), [prefix]);
  const { keys, hasMore, problem } = useKeys({ ...query, limit }, written);
  if (problem !== undefined) return <p class="list faint">The keys cannot be listed: {problem}</p>;
  if (keys === undefined) return <ul class="list" />;
  if (keys.length === 0) {
    const none = prefix === '' ? 'There are no keys yet: write one.' : 'No keys have this prefix.';
    return <p class="list faint">{none}</p>;
  }
  const entry = chosen !== undefined && keys.includes(chosen) ? chosen : keys[0];
  const showMore = ({ currentTarget }: TargetedMouseEvent<HTMLButtonElement>) => {
    // The button moves or disappears, so the focus goes to the key that the new ones follow.
    currentTarget.closest('li')?.previousElementSibling?.querySelector('button')?.focus();
    setLimit(limit + pageKeys);
  };
  return (
    <ul class="list" aria-label="Keys" onKeyDown={moveFocus}>
      {keys.map((key) => (
        <li key={key}>
          <button
            type="button"
            tabIndex={key === entry ? 0 : -1}
            aria-pressed={key === chosen}
            onClick={() => onChoose(key)}
          >
            {key}
          </button>
        </li>
      ))}
      {hasMore && (
        <li class="faint">
          <button type="button" onClick={showMore}>
            More…
          </button>
        </li>
      )}
    </ul>
  );
}

/** Moves focus with the arrow keys, so that the list needs only one tab stop. */
function moveFocus(event: TargetedKeyboardEvent<HTMLUListElement>): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step === undefined) return;
  event.preventDefault();
  const buttons = [...event.currentTarget.querySelectorAll('button')];
  const at = buttons.indexOf(document.activeElement as HTMLButtonElement);
  buttons[at + step]?.focus();
}
