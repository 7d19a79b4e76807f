import { QuorateError } from '../base/quorate-error.ts';

/** A position in a settings file. */
export interface SourceLine {
  readonly path: string;
  /** Counted from 1. */
  readonly line: number;
}

/** Receives a message about a state that the user should know of. */
export type Warn = (message: string) => void;

/** Prefixes a message with `path:line`, as compilers do. */
export function messageAt({ path, line }: SourceLine, message: string): string {
  return `${path}:${line}: ${message}`;
}

/** A CONFIGURATION error for one line of a file. */
export function errorAt(source: SourceLine, message: string): QuorateError {
  return new QuorateError('CONFIGURATION', { ...source }, messageAt(source, message));
}
