import { asBuffer, formatHex } from '../../base/bytes.ts';
import type {
  Explanation,
  GetAnswer,
  PlainValue,
  WriteOutcome,
  Written,
} from '../../client/transport/responses.ts';
import { formatTime } from '../../runtime/format-time.ts';
import { type ExitCode, exitCodes } from './exit-code.ts';
import type { OutputForm } from './flags.ts';
import type { Session } from './session.ts';
import { formatTable } from './table.ts';
import { shorten, visible, visibleLines } from './terminal.ts';

/**
 * What get, put and delete print.
 *
 * `-o json` of get: `{key, found, kind, value, version, writeTime, expireTime}` with kind text,
 * json or bytes (then the value is base64), the last five only if they exist. Of put and delete:
 * `{key, version, writeTime}`, or if a condition did not hold that of get with `applied: false`. With `--explain` both also have `explanation`, as the client gives
 * it.
 */

/** Prints the answer to a get. If the key is absent there is no data, and stderr says so. */
export function printGet(session: Session, key: string, answer: GetAnswer, form: OutputForm): void {
  const { value, version, explanation } = answer;
  if (form === 'json') return session.print(JSON.stringify({ key, ...entryJson(answer) }));
  if (value === undefined) session.say(`Key does not exist${whyAbsent(answer)}`);
  else printValue(session, value, form);
  if (explanation) sayExplanation(session, explanation, version);
}

/** An entry among others, on one line: `-o raw` has a tab behind the key. */
export function entryLineOf(
  key: string,
  answer: Omit<GetAnswer, 'explanation'>,
  form: OutputForm,
): string {
  if (form === 'json') return JSON.stringify({ key, ...entryJson(answer) });
  const shown = answer.value && visible(textOf(answer.value));
  if (form === 'raw') return `${key}\t${shown ?? ''}`;
  return `${key.padEnd(keyWidth)}  ${shown === undefined ? '(absent)' : shorten(shown)}`;
}

/** Entries are printed as they arrive, so the width of the column is fixed. */
const keyWidth = 24;

function entryJson(answer: Omit<GetAnswer, 'explanation'> & Partial<GetAnswer>) {
  const { value, version, expireTimeMs, explanation } = answer;
  return {
    found: value !== undefined,
    ...(value && jsonOf(value)),
    ...(version !== '' && { version }),
    ...writeTime(answer),
    ...(expireTimeMs !== undefined && { expireTime: formatTime(expireTimeMs) }),
    ...(explanation && { explanation }),
  };
}

function printValue(session: Session, value: PlainValue, form: OutputForm): void {
  if (form === 'raw') session.printBytes(rawOf(value));
  else session.print(process.stdout.isTTY ? visibleLines(textOf(value)) : textOf(value));
}

/** Why a key has no value, as an addition to a sentence; empty if it never had one. */
function whyAbsent({ version, expireTimeMs }: Pick<GetAnswer, 'version' | 'expireTimeMs'>): string {
  if (expireTimeMs !== undefined) return ` (expired at ${formatTime(expireTimeMs)})`;
  return version === '' ? '' : ` (deleted at ${version})`;
}

/** Prints the answer to a put or a delete. */
export function printWrite(
  session: Session,
  what: 'put' | 'delete',
  key: string,
  answer: Written,
  form: OutputForm,
): void {
  const { version, explanation } = answer;
  if (form === 'json') {
    session.print(
      JSON.stringify({ key, version, ...writeTime(answer), ...(explanation && { explanation }) }),
    );
    return;
  }
  session.print(
    form === 'raw' ? version : `${what === 'put' ? 'stored' : 'deleted'} at ${version}`,
  );
  if (explanation) sayExplanation(session, explanation, version);
}

/**
 * Prints the answer to a put or a delete with a condition. If it was not applied, stderr says so, and the
 * data is what is there instead.
 */
export function printOutcome(
  session: Session,
  what: 'put' | 'delete',
  key: string,
  outcome: WriteOutcome<PlainValue>,
  form: OutputForm,
): ExitCode {
  if (outcome.applied) {
    printWrite(session, what, key, outcome, form);
    return exitCodes.ok;
  }
  const { current } = outcome;
  if (form === 'json') {
    session.print(JSON.stringify({ key, applied: false, ...entryJson(current) }));
    return exitCodes.unmet;
  }
  const { value, version } = current;
  const now = value === undefined ? `does not exist${whyAbsent(current)}` : `is at ${version}`;
  session.say(`Not ${what === 'put' ? 'stored' : 'deleted'}: the key ${now}`);
  if (value !== undefined) printValue(session, value, form);
  return exitCodes.unmet;
}

function writeTime({ writeTimeMs }: Pick<Written, 'writeTimeMs'>) {
  return writeTimeMs === undefined ? {} : { writeTime: formatTime(writeTimeMs) };
}

/** A value for a JSON document. */
export function jsonOf(value: PlainValue) {
  switch (value.kind) {
    case 'text':
      return { kind: value.kind, value: value.text };
    case 'bytes':
      return { kind: value.kind, value: asBuffer(value.bytes).toString('base64') };
    case 'json':
      return { kind: value.kind, value: value.json, text: value.text };
  }
}

/** A value on a terminal: bytes in hexadecimal. */
export function textOf(value: PlainValue): string {
  switch (value.kind) {
    case 'text':
      return value.text;
    case 'bytes':
      return `hex:${formatHex(value.bytes)}`;
    case 'json':
      return value.text ?? JSON.stringify(value.json);
  }
}

function rawOf(value: PlainValue): Uint8Array {
  return value.kind === 'bytes' ? value.bytes : Buffer.from(textOf(value));
}

function sayExplanation(session: Session, explanation: Explanation, version: string): void {
  for (const text of formatExplanation(explanation, version)) session.say(text);
}

/** Which replicas said what, in lines. `version` is the version of the answer. */
function formatExplanation(explanation: Explanation, version: string): readonly string[] {
  const { coordinator, ringEpoch, token, consistency, required, received } = explanation;
  const { writeBacks, repairsStarted, hintsStarted, isSuperseded } = explanation;
  const rows = explanation.replicas.map((replica) => [
    replica.node,
    replica.isHinted ? `${replica.state}, hinted` : replica.state,
    replica.version === '' ? '-' : replica.version,
    replica.state === 'answered' ? `${replica.milliseconds.toFixed(1)} ms` : '-',
    replica.state === 'answered' && replica.version !== version ? 'differs' : '',
  ]);
  const end = isSuperseded ? '; superseded by a newer write' : '';
  return [
    `coordinator ${coordinator}, ring epoch ${ringEpoch}, token ${token}; ${consistency} needs ${required}, had ${received}${end}`,
    formatTable(['replica', 'state', 'version', 'after', ''], rows),
    `write-backs ${writeBacks}, repairs started ${repairsStarted}, hints started ${hintsStarted}`,
  ];
}
