import type { JSX, RefObject, TargetedKeyboardEvent } from 'preact';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';
import { type ConsistencyLevel, consistencyLevels } from '../src/model/consistency-level.ts';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { isError, isSameValue, type Outcome, shownState, type Verb } from './key-call.ts';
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
/** The key field may be too narrow for a longer key. */
const fieldCharactersMin = 20;

/** Reads, writes or deletes one key at a chosen level, and shows each replica's response. */
export function KeyPanel({ state, isSilent, drafts, onFound }: KeyPanelProps) {
  const { access, nodes } = state;
  const conditions = `${access} ${nodes.map(({ liveness }) => liveness)}`;
  const form = useKeyForm(drafts, conditions, onFound);
  const { outcome } = form;
  return (
    <section class="card keys" aria-label="Keys">
      <Fields form={form} />
      {form.key.length > fieldCharactersMin && (
        <p class="subject whole-key">
          Key <bdi>{form.key}</bdi>
        </p>
      )}
      <div class="found">
        <KeyList
          prefix={form.prefix}
          level={form.level}
          isSilent={isSilent}
          access={access}
          chosen={outcome?.request.key}
          written={outcome?.request.verb === 'read' ? undefined : outcome}
          onChoose={form.choose}
        />
        <Result state={state} isSilent={isSilent} form={form} />
      </div>
    </section>
  );
}

/** The progress or outcome of the user's request. */
function Result({
  state,
  isSilent,
  form,
}: Pick<KeyPanelProps, 'state' | 'isSilent'> & { readonly form: KeyForm }) {
  const { verb, key, outcome, pending, seen } = form;
  const box = useRef<HTMLDivElement>(null);
  // In a small window, the response is below the button that asked for it.
  useLayoutEffect(() => {
    if (pending ?? outcome) box.current?.scrollIntoView({ block: 'nearest' });
  }, [pending]);
  const isTypedKey = outcome?.request.key === key;
  const shown = isTypedKey ? shownState(outcome) : undefined;
  const isUnaccepted = verb !== 'read' && shown !== undefined && !isSameValue(seen, shown);
  const readAgain = ({ request, result }: Outcome) => {
    // The button that has the focus is about to disappear.
    (box.current?.closest('section')?.querySelector('textarea') ?? box.current)?.focus();
    // A failed delete, or an unknown outcome, has not told the user that the draft is out of date.
    const isDraftConflict = isError(result)
      ? request.verb === 'write' && result.conflict !== undefined
      : verb === 'write';
    (isDraftConflict ? form.accept : form.read)(request.key);
  };
  return (
    <div ref={box} class="answer" tabIndex={-1} aria-live="polite" aria-relevant="additions">
      {form.isChanging || (pending !== undefined && !isTypedKey) ? (
        <p class="faint">Waiting for the node…</p>
      ) : outcome === undefined ? (
        <p class="faint">Choose a key to see its value and each replica's response.</p>
      ) : (
        <OutcomeView
          state={state}
          outcome={outcome}
          typedKey={key}
          isUnaccepted={isUnaccepted}
          onReadAgain={() => readAgain(outcome)}
        />
      )}
      {outcome !== undefined && isSilent && (
        <p class="stale faint">This may be out of date: the node is not responding.</p>
      )}
    </div>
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
      keyInput.current?.scrollIntoView({ block: 'nearest' });
      keyInput.current?.select();
    };
    document.addEventListener('keydown', focus);
    return () => document.removeEventListener('keydown', focus);
  }, []);
}
