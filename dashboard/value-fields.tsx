import type { JSX } from 'preact';
import { useRef } from 'preact/hooks';
import {
  type Draft,
  type Edits,
  hasLines,
  keepTtl,
  lineEndingAfterPaste,
  undecided,
  type ValueKind,
} from './draft.ts';

const ttlChoices = [
  ['', 'never expires'],
  ['60s', 'expires in 1 minute'],
  ['3600s', 'expires in 1 hour'],
  ['86400s', 'expires in 1 day'],
] as const;

const lineEndings = { LF: '\n', CRLF: '\r\n', CR: '\r' } as const;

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
  // A text area converts line endings to LF, so they are taken from the text before it is inserted.
  const notePasted = (pasted = '') => {
    if (editor.current === null || isRefused) return;
    const { value, selectionStart, selectionEnd } = editor.current;
    const kept = value.slice(0, selectionStart) + value.slice(selectionEnd);
    const lineEnding = lineEndingAfterPaste(draft, kept, pasted);
    if (lineEnding !== undefined) onEdit({ lineEnding });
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
        onPaste={({ clipboardData }) => notePasted(clipboardData?.getData('text'))}
        onDrop={({ dataTransfer }) => notePasted(dataTransfer?.getData('text'))}
        onBeforeInput={({ data }) => data?.includes('\r') && notePasted(data)}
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
        {draft.ttl === undecided && <option value={undecided}>choose an expiry</option>}
        {draft.canKeepTtl && <option value={keepTtl}>keep current expiry</option>}
        {ttlChoices.map(([ttl, label]) => (
          <option key={ttl} value={ttl}>
            {label}
          </option>
        ))}
      </select>
      {hasLines(draft) && !isRefused && (
        <select
          name="line-ending"
          aria-label="Line endings"
          value={draft.lineEnding}
          onChange={({ currentTarget }) => onEdit({ lineEnding: currentTarget.value })}
        >
          {draft.lineEnding === undecided && <option value={undecided}>choose line endings</option>}
          {Object.entries(lineEndings).map(([name, ending]) => (
            <option key={name} value={ending}>
              lines end in {name}
            </option>
          ))}
        </select>
      )}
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
