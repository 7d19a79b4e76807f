import type { JSX, RefObject, TargetedKeyboardEvent, TargetedSubmitEvent } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { type ConsistencyLevel, consistencyLevels } from '../src/model/consistency-level.ts';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { asEdit, type EditBase, nextBase } from './edit-base.ts';
import { formatMs, formatSpan } from './format.ts';
import {
  draftOf,
  isError,
  type KeyRequest,
  type Outcome,
  outcomeLabel,
  replicaLabel,
  type ValueKind,
  type Verb,
  withReadableDetails,
} from './key-call.ts';
import { KeyList } from './key-list.tsx';
import { KeyValue } from './key-value.tsx';
import { nodeColour } from './node-colour.ts';
import { type FoundKey, stateOf, useOutcome } from './use-outcome.ts';
import { ValueFields } from './value-fields.tsx';

interface KeyPanelProps {
  readonly state: DashboardState;
  readonly onFound: (found: FoundKey | undefined) => void;
}

const verbs = { read: 'Read', write: 'Write', delete: 'Delete' } as const;

/** Reads, writes or deletes one key at a chosen level, and shows each replica's response. */
export function KeyPanel({ state, onFound }: KeyPanelProps) {
  const [verb, setVerb] = useState<Verb>('read');
  const { outcome, isCalling, call } = useOutcome(onFound);
  const [level, setLevel] = useState<ConsistencyLevel>('QUORUM');
  const [prefix, setPrefix] = useState('');
  const keyInput = useRef<HTMLInputElement>(null);
  useSlashShortcut(keyInput);
  const base = useEditBase(outcome, verb === 'write');
  const typedKey = keyInput.current?.value;
  const shown = outcome?.request;
  const isChanging = isCalling && verb !== 'read';
  const choose = (key: string) => {
    // Another key's value would replace the outcome of the pending change.
    if (isChanging) return;
    if (keyInput.current !== null) keyInput.current.value = key;
    setVerb('read');
    void call({ verb: 'read', key, level, value: '', kind: 'text', ttl: '' });
  };
  const submit = (event: TargetedSubmitEvent<HTMLFormElement>) => {
    event.preventDefault();
    if (!isCalling) void call(asEdit({ verb, level, ...fieldsOf(event.currentTarget) }, base));
  };
  return (
    <section class="card keys" aria-label="Keys">
      <form onSubmit={submit} class={verb}>
        <VerbChoice verb={verb} setVerb={setVerb} />
        <input
          ref={keyInput}
          name="key"
          aria-label="Key"
          placeholder={verb === 'read' ? 'key or prefix' : 'key'}
          onKeyDown={verb === 'read' ? undefined : interceptEnter(choose)}
          onInput={({ currentTarget }) => {
            onFound(undefined);
            setPrefix(currentTarget.value);
          }}
          required
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
        />
        <select
          aria-label="Consistency"
          value={level}
          onChange={({ currentTarget }) => setLevel(currentTarget.value as ConsistencyLevel)}
        >
          {consistencyLevels.map((each) => (
            <option key={each} value={each}>
              at {each}
            </option>
          ))}
        </select>
        <button type="submit" aria-disabled={isCalling}>
          {verbs[verb]}
        </button>
        {verb === 'write' && (
          <ValueFields
            initial={draftOf(outcome, typedKey)}
            base={base?.key === typedKey ? base : undefined}
            level={level}
          />
        )}
      </form>
      <div class="found">
        <KeyList
          prefix={prefix}
          level={level}
          chosen={shown?.key}
          written={shown?.verb === 'read' ? undefined : outcome}
          onChoose={choose}
        />
        <div class="answer" aria-live="polite" aria-relevant="additions">
          {outcome === undefined ? (
            <p class="faint">Choose a key to see its value and each replica's response.</p>
          ) : isChanging ? (
            <p class="faint">Waiting for the node…</p>
          ) : (
            <OutcomeView
              state={state}
              outcome={outcome}
              onReadAgain={() => void call({ ...outcome.request, verb: 'read', level })}
            />
          )}
        </div>
      </div>
    </section>
  );
}

function fieldsOf(form: HTMLFormElement): Omit<KeyRequest, 'verb' | 'level'> {
  const data = new FormData(form);
  const text = (name: string) => String(data.get(name) ?? '');
  return {
    key: text('key'),
    value: text('value'),
    kind: text('kind') as ValueKind,
    ttl: text('ttl'),
  };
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

function useEditBase(outcome: Outcome | undefined, isEditing: boolean): EditBase | undefined {
  const base = useRef<EditBase>(undefined);
  // Leaving the editor catches up with the live update that it ignored.
  const ignoresUpdate = isEditing && outcome?.isUpdate === true;
  base.current = useMemo(
    () => outcome && nextBase(base.current, outcome, isEditing),
    [outcome, ignoresUpdate],
  );
  return base.current;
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

interface OutcomeViewProps {
  readonly state: DashboardState;
  readonly outcome: Outcome;
  readonly onReadAgain: () => void;
}

function OutcomeView({ state, outcome, onReadAgain }: OutcomeViewProps) {
  const { request, result } = outcome;
  const nowMs = Date.now() + (isError(result) ? 0 : (result.clockOffsetMs ?? 0));
  const ago = (time: string) => formatSpan(nowMs - Date.parse(time));
  const tone = !isError(result) ? '' : result.mayHaveApplied ? 'warning' : 'bad';
  const { replicas = [], required } = (!isError(result) && result.explanation) || {};
  return (
    <>
      <div
        class={outcome.isUpdate ? 'said updated' : 'said'}
        key={`${request.verb} ${stateOf(result)}`}
      >
        <p class={`sentence ${tone}`}>
          <b>{outcomeLabel(outcome, ago)}</b>
          {!isError(result) && result.found && result.expireTime !== undefined && (
            <span>, expires in {formatSpan(Date.parse(result.expireTime) - nowMs)}</span>
          )}
          {isError(result) && result.mayHaveApplied && (
            <button type="button" class="plain" onClick={onReadAgain}>
              Read it
            </button>
          )}
        </p>
        {isError(result) ? (
          <p class="faint">{withReadableDetails(result.message)}</p>
        ) : (
          <KeyValue answer={result} />
        )}
      </div>
      {replicas.length > 0 && (
        <div class="replicas">
          <ul>
            {replicas.map((replica) => {
              const index = state.nodes.findIndex(({ name }) => name === replica.node);
              const hasAnswered = replica.state === 'STATE_ANSWERED';
              const isDown = replica.state === 'STATE_DOWN';
              return (
                <li key={replica.node} class={hasAnswered ? '' : isDown ? 'down' : 'aside'}>
                  <i class="swatch" style={{ '--colour': nodeColour(index) }} />
                  {replica.node}
                  <span>{replicaLabel(replica, outcome)}</span>
                  <span class="number">{hasAnswered && formatMs(replica.milliseconds ?? 0)}</span>
                </li>
              );
            })}
          </ul>
          <p class="faint">
            {request.level} needs {required} of {replicas.length}
          </p>
        </div>
      )}
    </>
  );
}
