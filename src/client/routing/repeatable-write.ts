/**
 * Which writes may be sent again although an earlier try may have been applied. A plain one never: it would
 * be another write. One that depends on what is there takes effect under the version after the one that it
 * was judged by, which nobody else can have then, so it can be asked for again:
 *
 * - with what the error of the earlier try said of how far it had come, its `attempt`;
 * - or, if no answer came, with the one that the client writes itself, provided that the request names the
 *   version that it follows.
 */
import { formatAttempt, unheardAttempt } from '../../model/attempt.ts';
import { parseVersion } from '../../model/version.ts';
import type { Random } from '../../runtime/random.ts';
import type { OutgoingConditional, OutgoingRequest } from '../../wire/outgoing-request.ts';
import type { Failure } from './call-attempt.ts';

/** The same request, with a name if it may have to be repeated without an `attempt`. */
export function withName(outgoing: OutgoingRequest, random: Random): OutgoingRequest {
  const { conditional } = outgoing;
  if (conditional?.version === undefined) return outgoing;
  const requestId = random.uint64().toString(36);
  return { ...outgoing, conditional: { ...conditional, requestId } };
}

/** The request that finds out what became of a failed try; `undefined` if none can. */
export function repeated(
  outgoing: OutgoingRequest,
  { fate, error }: Failure,
): OutgoingRequest | undefined {
  const { conditional } = outgoing;
  if (conditional === undefined) return undefined;
  const told = error.details['attempt'];
  // A lost retry of an increment may have added under a later version, which its attempt does not name.
  const known =
    fate === 'lost' && conditional.by === undefined
      ? (conditional.attempt ?? attemptOf(conditional))
      : undefined;
  const attempt = typeof told === 'string' ? told : known;
  return attempt === undefined
    ? undefined
    : { ...outgoing, conditional: { ...conditional, attempt } };
}

/** How far a try can have come at most of which nothing was heard. */
function attemptOf({ version, requestId }: OutgoingConditional): string | undefined {
  const base = version === undefined ? undefined : parseVersion(version);
  if (base === undefined || requestId === undefined) return undefined;
  return formatAttempt(unheardAttempt(base, requestId));
}
