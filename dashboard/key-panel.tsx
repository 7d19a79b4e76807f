import type { JSX, RefObject, TargetedKeyboardEvent } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { type ConsistencyLevel, consistencyLevels } from '../src/model/consistency-level.ts';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import type { Verb } from './key-call.ts';
import { KeyList } from './key-list.tsx';
import { OutcomeView } from './outcome-view.tsx';
import type { DraftStore } from './use-draft.ts';
import { type KeyForm, useKeyForm } from './use-key-form.ts';
import type { FoundKey } from './use-outcome.ts';
import { ValueFields } from './value-fields.tsx';

interface KeyPanelProps {
  readonly state: DashboardState;
  /** Whether the node that serves the page is not responding. */
  readonly isSilent: boolean;
  readonly drafts: DraftStore;
  readonly onFound: (found: FoundKey | undefined) => void;
}

const verbs = { read: 'Read', write: 'Write', delete: 'Delete' } as const;

/** Reads, writes or deletes one key at a chosen level, and shows each replica's response. */
export function KeyPanel({ state, isSilent, drafts, onFound }: KeyPanelProps) {
  const form = useKeyForm(drafts, onFound);
  const { outcome } = form;
  const answer = useRef<HTMLDivElement>(null);
  const readAgain = (key: string) => {
    // The button that has the focus is about to disappear.
    (answer.current?.closest('section')?.querySelector('textarea') ?? answer.current)?.focus();
    form.read(key);
  };
  return (
    <section class="card keys" aria-label="Keys">
      <Fields form={form} />
      <div class="found">
        <KeyList
          prefix={form.prefix}
          level={form.level}
          isSilent={isSilent}
          chosen={outcome?.request.key}
          written={outcome?.request.verb === 'read' ? undefined : outcome}
          onChoose={form.choose}
        />
        <div ref={answer} class="answer" tabIndex={-1} aria-live="polite" aria-relevant="additions">
          {outcome === undefined ? (
            <p class="faint">Choose a key to see its value and each replica's response.</p>
          ) : form.pending === 'write' || form.pending === 'delete' ? (
            <p class="faint">Waiting for the node…</p>
          ) : (
            <OutcomeView
              state={state}
              outcome={outcome}
              typedKey={form.key}
              onReadAgain={() => readAgain(outcome.request.key)}
            />
          )}
          {outcome !== undefined && isSilent && (
            <p class="stale faint">This may be out of date: the node is not responding.</p>
          )}
        </div>
      </div>
    </section>
  );
}

function Fields({ form }: { readonly form: KeyForm }) {
  const { verb } = form;
  const keyInput = useRef<HTMLInputElement>(null);
  useSlashShortcut(keyInput);
  const submit = (event: Event) => {
    event.preventDefault();
    form.submit();
  };
  return (
    <form onSubmit={submit} class={verb}>
      <VerbChoice verb={verb} setVerb={form.setVerb} />
      <input
        ref={keyInput}
        name="key"
        aria-label="Key"
        placeholder={verb === 'read' ? 'key or prefix' : 'key'}
        value={form.key}
        onKeyDown={verb === 'read' ? undefined : interceptEnter(form.choose)}
        onInput={({ currentTarget }) => form.typeKey(currentTarget.value)}
        required
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
      />
      <select
        name="level"
        aria-label="Consistency"
        value={form.level}
        onChange={({ currentTarget }) => form.setLevel(currentTarget.value as ConsistencyLevel)}
      >
        {consistencyLevels.map((each) => (
          <option key={each} value={each}>
            at {each}
          </option>
        ))}
      </select>
      {verb === 'write' && (
        <ValueFields draft={form.draft} onEdit={form.edit} onDiscard={form.discard} />
      )}
      <button type="submit" aria-disabled={form.pending !== undefined}>
        {verbs[verb]}
      </button>
    </form>
  );
}

/** The key field is also the search field, so Enter in it must not submit a write or a delete. */
function interceptEnter(read: (key: string) => void) {
  return (event: TargetedKeyboardEvent<HTMLInputElement>) => {
    if (event.key !== 'Enter' || event.isComposing) return;
    event.preventDefault();
    const editor = event.currentTarget.form?.querySelector('textarea');
    if (editor) editor.focus();
    else if (event.currentTarget.reportValidity()) read(event.currentTarget.value);
  };
}

interface VerbChoiceProps {
  readonly verb: Verb;
  readonly setVerb: (verb: Verb) => void;
}

function VerbChoice({ verb, setVerb }: VerbChoiceProps): JSX.Element {
  return (
    <fieldset class="verbs">
      <legend>Operation</legend>
      {Object.entries(verbs).map(([name, label]) => (
        <label key={name}>
          <input
            type="radio"
            name="verb"
            checked={verb === name}
            onChange={() => setVerb(name as Verb)}
          />
          {label}
        </label>
      ))}
    </fieldset>
  );
}

/** Focuses the key input when the user presses `/` outside a form field. */
function useSlashShortcut(keyInput: RefObject<HTMLInputElement | null>): void {
  useEffect(() => {
    const focus = (event: KeyboardEvent) => {
      const isTyping = (event.target as Element).matches(
        'input:not([type=radio]), textarea, select',
      );
      if (event.key !== '/' || isTyping) return;
      event.preventDefault();
      keyInput.current?.select();
    };
    document.addEventListener('keydown', focus);
    return () => document.removeEventListener('keydown', focus);
  }, []);
}
