import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { type ConsistencyLevel, isLinearizable } from '../src/model/consistency-level.ts';
import { type EditBase, keepTtl } from './edit-base.ts';
import type { Draft } from './key-call.ts';

const ttlChoices = [
  ['', 'never expires'],
  ['60s', 'expires in 1 minute'],
  ['3600s', 'expires in 1 hour'],
  ['86400s', 'expires in 1 day'],
] as const;

interface ValueFieldsProps {
  readonly initial: Draft;
  /** `undefined` unless the key was read first. */
  readonly base: EditBase | undefined;
  readonly level: ConsistencyLevel;
}

/** The value editor. It starts with the value that was read, and live updates never replace the draft. */
export function ValueFields({ initial, base, level }: ValueFieldsProps): JSX.Element {
  const [chosenTtl, setTtl] = useState(keepTtl);
  const canKeepTtl = base?.expiresAtMs !== undefined;
  const [draft] = useState(initial);
  return (
    <>
      <textarea
        name="value"
        aria-label="Value"
        placeholder="value"
        rows={3}
        defaultValue={draft.value}
      />
      <select name="kind" aria-label="Kind">
        <option value="text" selected={draft.kind === 'text'}>
          as text
        </option>
        <option value="json" selected={draft.kind === 'json'}>
          as JSON
        </option>
      </select>
      <select
        name="ttl"
        aria-label="Time to live"
        value={chosenTtl === keepTtl && !canKeepTtl ? '' : chosenTtl}
        onChange={({ currentTarget }) => setTtl(currentTarget.value)}
      >
        {canKeepTtl && <option value={keepTtl}>keep current expiry</option>}
        {ttlChoices.map(([ttl, label]) => (
          <option key={ttl} value={ttl}>
            {label}
          </option>
        ))}
      </select>
      {initial.warning !== undefined && (
        <p class="sentence warning" role="alert">
          <b>{initial.warning}</b>
        </p>
      )}
      {base !== undefined && !isLinearizable(level) && (
        <p class="faint">A write at {level} can overwrite concurrent changes.</p>
      )}
    </>
  );
}
