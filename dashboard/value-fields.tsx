import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import { type Draft, type Edits, keepTtl, undecidedTtl, type ValueKind } from './draft.ts';

const ttlChoices = [
  ['', 'never expires'],
  ['60s', 'expires in 1 minute'],
  ['3600s', 'expires in 1 hour'],
  ['86400s', 'expires in 1 day'],
] as const;

interface ValueFieldsProps {
  readonly draft: Draft;
  readonly onEdit: (change: Edits) => void;
  /** `undefined` if there are no unsaved edits. */
  readonly onDiscard: (() => void) | undefined;
}

/** The value editor. */
export function ValueFields({ draft, onEdit, onDiscard }: ValueFieldsProps): JSX.Element {
  const editor = useRef<HTMLTextAreaElement>(null);
  const isRefused = draft.refusal !== undefined;
  const discard = () => {
    editor.current?.focus();
    onDiscard?.();
  };
  return (
    <>
      <textarea
        ref={editor}
        name="value"
        aria-label="Value"
        placeholder="value"
        rows={3}
        value={draft.value}
        readOnly={isRefused}
        onInput={({ currentTarget }) => onEdit({ value: currentTarget.value })}
        autocapitalize="off"
        spellcheck={false}
      />
      <select
        name="kind"
        aria-label="Kind"
        value={draft.kind}
        disabled={isRefused}
        onChange={({ currentTarget }) => onEdit({ kind: currentTarget.value as ValueKind })}
      >
        <option value="text">as text</option>
        <option value="json">as JSON</option>
      </select>
      <select
        name="ttl"
        aria-label="Time to live"
        value={draft.ttl}
        disabled={isRefused}
        onChange={({ currentTarget }) => onEdit({ ttl: currentTarget.value })}
      >
        {draft.ttl === undecidedTtl && <option value={undecidedTtl}>choose an expiry</option>}
        {draft.canKeepTtl && <option value={keepTtl}>keep current expiry</option>}
        {ttlChoices.map(([ttl, label]) => (
          <option key={ttl} value={ttl}>
            {label}
          </option>
        ))}
      </select>
      <p class="sentence bad">
        {isRefused && <b role="alert">{draft.refusal} </b>}
        {onDiscard && (
          <span class="faint">
            Unsaved draft
            <button type="button" class="plain" onClick={discard}>
              Discard
            </button>
          </span>
        )}
      </p>
    </>
  );
}
