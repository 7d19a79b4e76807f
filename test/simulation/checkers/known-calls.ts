import {
  type ConsistencyLevel,
  parseConsistencyLevel,
} from '../../../src/model/consistency-level.ts';
import type { Call } from './history.ts';

/**
 * Parses a test history with one call per line:
 *
 *     w1 0-10 put a
 *     w2 5-? put b ONE expires=1000 v2
 *     r1 20-30 get nothing ALL
 *     w3 40-50 delete failed
 *     w4 60-70 add 5 step=-2 v3
 *     w5 80-90 put 9 if=v3 v4
 *
 * The level defaults to QUORUM. An end time of `?` means no response, so the outcome is uncertain.
 */
export function callsOf(lines: string): Call[] {
  return lines
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .map(callOf);
}

function callOf(line: string): Call {
  const [client = '', time = '', kind, ...words] = line.split(/\s+/);
  if (kind !== 'get' && kind !== 'put' && kind !== 'delete' && kind !== 'add') {
    throw new Error(`kind in: ${line}`);
  }
  const [start, end] = time.split('-');
  const found = kind === 'delete' ? undefined : words.shift();
  let level: ConsistencyLevel = 'QUORUM';
  let outcome: Call['outcome'] = end === '?' ? 'uncertain' : 'ok';
  let version = '';
  const details: { expireTimeMs?: number; step?: number; expectedVersion?: string } = {};
  for (const word of words) {
    const [, expireTimeMs] = /^expires=(\d+)$/.exec(word) ?? [];
    if (word === 'failed' || word === 'uncertain') outcome = word;
    else if (expireTimeMs !== undefined) details.expireTimeMs = Number(expireTimeMs);
    else if (word.startsWith('step=')) details.step = Number(word.slice('step='.length));
    else if (word.startsWith('if=')) details.expectedVersion = word.slice('if='.length);
    else if (/^v\d/.test(word)) version = word;
    else {
      const parsed = parseConsistencyLevel(word);
      if (parsed === undefined) throw new Error(`${word} in: ${line}`);
      level = parsed;
    }
  }
  return {
    client,
    key: 'k',
    kind,
    level,
    startMs: Number(start),
    endMs: end === '?' ? undefined : Number(end),
    outcome,
    text: found === 'nothing' ? undefined : found,
    version,
    ...details,
  };
}
