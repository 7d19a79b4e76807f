import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { formatMs, formatSpan } from './format.ts';
import { isError, type KeyError, type Outcome, shownState, stateOf } from './key-call.ts';
import { KeyValue } from './key-value.tsx';
import { nodeColour } from './node-colour.ts';
import { describeRead, outcomeLabel, replicaLabel, withReadableDetails } from './outcome-label.ts';

interface OutcomeViewProps {
  readonly state: DashboardState;
  readonly outcome: Outcome;
  /** The content of the key field. The outcome of any other key is shown with its name. */
  readonly typedKey: string;
  /** Whether the displayed state differs from the one that the selected operation may replace. */
  readonly isUnaccepted: boolean;
  readonly onReadAgain: () => void;
}

/** Shows the outcome of a request, the key's value, and each replica's response. */
export function OutcomeView(props: OutcomeViewProps) {
  const { state, outcome, typedKey, isUnaccepted, onReadAgain } = props;
  const { request, result } = outcome;
  const error = isError(result) ? result : undefined;
  const shown = shownState(outcome);
  const nowMs = Date.now() + (shown?.clockOffsetMs ?? 0);
  const ago = (time: string) => formatSpan(nowMs - Date.parse(time));
  const tone = error === undefined ? '' : toneOf(error);
  const expiry = shown?.found && shown.expireTime !== undefined && (
    <span>, expires in {formatSpan(Date.parse(shown.expireTime) - nowMs)}</span>
  );
  const readAgain = (
    <button type="button" class="plain" onClick={onReadAgain}>
      Read it
    </button>
  );
  return (
    <>
      <div
        class={outcome.isUpdate ? 'said updated' : 'said'}
        key={`${request.verb} ${error ? '' : stateOf(shown)}`}
      >
        {request.key !== typedKey && (
          <p class="subject">
            Key <bdi>{request.key}</bdi>
          </p>
        )}
        <p class={`sentence ${tone}`}>
          <b>{outcomeLabel(outcome, ago)}</b>
          {!error && expiry}
          {tone === 'warning' && readAgain}
        </p>
        {isUnaccepted && !error && (
          <p class="sentence warning">
            <b>This is newer than what you read.</b> To replace or delete it, read it first.
            {readAgain}
          </p>
        )}
        {error && <p class="faint">{withReadableDetails(error.message)}</p>}
        {error?.current && (
          <p class="current">
            {describeRead(error.current, ago)}
            {expiry}
          </p>
        )}
        {shown && <KeyValue answer={shown} />}
      </div>
      <Replicas state={state} outcome={outcome} />
    </>
  );
}

/** An error is a warning if the user must read the key to continue. */
function toneOf({ mayHaveApplied, conflict }: KeyError): 'warning' | 'bad' {
  return mayHaveApplied || conflict === 'changed' || conflict === 'unread' ? 'warning' : 'bad';
}

function Replicas({ state, outcome }: Pick<OutcomeViewProps, 'state' | 'outcome'>) {
  const { request, result, timeMs } = outcome;
  const { replicas = [], required } = (!isError(result) && result.explanation) || {};
  if (replicas.length === 0) return null;
  return (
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
        {request.level} needs {required} of {replicas.length} · as of{' '}
        {formatSpan(Date.now() - timeMs)} ago
      </p>
    </div>
  );
}
