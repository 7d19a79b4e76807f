/**
 * Certificate revocations, which are lines of the users file:
 *
 *     #!revoke user ada 2027-01-31T12:00:00Z
 *
 * A line revokes every certificate of that user or node whose validity began at or before the time.
 * Unlike a serial number, this also covers certificates that a renewal has replaced.
 */
import type { CertificateName } from '../model/certificate-name.ts';
import { formatTime, parseZonedTime } from '../runtime/format-time.ts';
import { errorAt } from './source-line.ts';
import { isUserName } from './users-file.ts';

const directive = '#!revoke';

/** The fields of a certificate that decide whether it is revoked. */
export interface Revocable {
  readonly name: Pick<CertificateName, 'kind' | 'name'>;
  readonly validFromMs: number;
}

/** The revocations in one version of the users file. */
export class Revocations {
  /** The latest revoked start of validity, by `KIND/NAME`. */
  readonly #cutoffsMs = new Map<string, number>();

  /** Parses the text of a users file. @throws QuorateError CONFIGURATION naming file and line. */
  constructor(text = '', path = '') {
    for (const [index, line] of text.split('\n').entries()) {
      const [first = '', holderKind = '', name = '', time = '', comment = '#'] = line
        .trim()
        .split(/\s+/);
      if (first.toLowerCase() !== directive) continue;
      const kind = holderKind.toLowerCase();
      const cutoffMs = parseZonedTime(time);
      const isNamed = (kind === 'user' || kind === 'node') && isUserName(name);
      if (!isNamed || cutoffMs === undefined || !comment.startsWith('#')) {
        const message = `write "${directive} user|node NAME 2027-01-31T12:00:00Z"; quorate user revoke generates these lines`;
        throw errorAt({ path, line: index + 1 }, message);
      }
      const holder = `${kind}/${name}`;
      this.#cutoffsMs.set(holder, Math.max(cutoffMs, this.#cutoffOf(holder)));
    }
  }

  get isEmpty(): boolean {
    return this.#cutoffsMs.size === 0;
  }

  /** The revocations in a canonical form. */
  get lines(): readonly string[] {
    return [...this.#cutoffsMs].map((entry) => entry.join(' ')).sort();
  }

  includes({ name: { kind, name }, validFromMs }: Revocable): boolean {
    return !this.isEmpty && validFromMs <= this.#cutoffOf(`${kind}/${name}`);
  }

  /** The holders, as `KIND/NAME`, for which this version revokes more than `other` does. */
  holdersBeyond(other: Revocations): readonly string[] {
    const holders = [...this.#cutoffsMs.keys()];
    return holders.filter((holder) => this.#cutoffOf(holder) > other.#cutoffOf(holder));
  }

  #cutoffOf(holder: string): number {
    return this.#cutoffsMs.get(holder) ?? Number.NEGATIVE_INFINITY;
  }
}

/** Appends a revocation to the text of a users file. */
export function withRevocation(text: string, { name, validFromMs }: Revocable): string {
  const separator = text === '' || text.endsWith('\n') ? '' : '\n';
  return `${text}${separator}${directive} ${name.kind} ${name.name} ${formatTime(validFromMs)}\n`;
}
