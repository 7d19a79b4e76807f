import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { formatMs, formatSpan } from './format.ts';
import { isError, type KeyError, type Outcome } from './key-call.ts';
import { KeyValue } from './key-value.tsx';
import { nodeColour } from './node-colour.ts';
import { describeRead, outcomeLabel, replicaLabel, withReadableDetails } from './outcome-label.ts';
import { stateOf } from './use-outcome.ts';

interface OutcomeViewProps {
  readonly state: DashboardState;
  readonly outcome: Outcome;
  /** The content of the key field. The outcome of any other key is shown with its name. */
  readonly typedKey: string;
  readonly onReadAgain: () => void;
}

/** Shows the outcome of a request, the key's value, and each replica's response. */
export function OutcomeView({ state, outcome, typedKey, onReadAgain }: OutcomeViewProps) {
  const { request, result } = outcome;
  const error = isError(result) ? result : undefined;
  const shown = isError(result) ? result.current : result;
  const nowMs = Date.now() + (shown?.clockOffsetMs ?? 0);
  const ago = (time: string) => formatSpan(nowMs - Date.parse(time));
  const tone = error === undefined ? '' : toneOf(error);
  const expiry = shown?.found && shown.expireTime !== undefined && (
    <span>, expires in {formatSpan(Date.parse(shown.expireTime) - nowMs)}</span>
  );
  return (
    <>
      <div
        class={outcome.isUpdate ? 'said updated' : 'said'}
        key={`${request.verb} ${stateOf(result)}`}
      >
        {request.key !== typedKey && (
          <p class="subject">
            Key <bdi>{request.key}</bdi>
          </p>
        )}
        <p class={`sentence ${tone}`}>
          <b>{outcomeLabel(outcome, ago)}</b>
          {!error && expiry}
          {tone === 'warning' && (
            <button type="button" class="plain" onClick={onReadAgain}>
              Read it
            </button>
          )}
        </p>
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
  const { request, result } = outcome;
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
        {request.level} needs {required} of {replicas.length}
      </p>
    </div>
  );
}
