import { statSync } from 'node:fs';
import { QuorateError } from '../base/quorate-error.ts';
import type { Clock } from './clock.ts';
import type { Logger } from './logger.ts';

interface FileComponents {
  readonly clock: Clock;
  readonly logger: Logger;
}

const checkEveryMs = 1_000;
/** How long an empty file may be one that `cp` or `scp` has truncated and not yet written. */
const copyMsMax = 1_000;
/** A load can fail for reasons that pass without a file change, such as an I/O error. */
const retryEveryMs = 10_000;

/**
 * Content that is reloaded when one of its files changes. The files are checked on access, at most once a
 * second, because `fs.watch` stops reporting after a file is replaced by a rename. If a reload fails, the
 * error is logged and the previous content stays in use.
 */
export class FollowedFile<Content> {
  readonly #components: FileComponents;
  readonly #paths: readonly string[];
  readonly #load: (previous: Content | undefined) => Content;
  #content: Content;
  #state: string;
  #checkedAtMs: number;
  #failure: { readonly reason: string; readonly atMs: number } | undefined;

  /** @throws whatever the first `load` throws. */
  constructor(
    components: FileComponents,
    paths: readonly string[],
    load: (previous: Content | undefined) => Content,
  ) {
    this.#components = components;
    this.#paths = paths;
    this.#load = load;
    this.#checkedAtMs = components.clock.monotonicMs();
    this.#state = paths.map(stateOf).join();
    this.#content = load(undefined);
  }

  get current(): Content {
    const nowMs = this.#components.clock.monotonicMs();
    if (nowMs - this.#checkedAtMs >= checkEveryMs) {
      this.#checkedAtMs = nowMs;
      this.#reloadIfChanged(nowMs);
    }
    return this.#content;
  }

  /** Whether the last reload failed. */
  get isStale(): boolean {
    return this.#failure !== undefined;
  }

  #reloadIfChanged(nowMs: number): void {
    const state = this.#paths.map(stateOf).join();
    const isChanged = state !== this.#state;
    if (!isChanged && nowMs - (this.#failure?.atMs ?? nowMs) < retryEveryMs) return;
    const { clock, logger } = this.#components;
    if (this.#paths.some((each) => wasJustTruncated(each, clock.realtimeMs()))) return;
    this.#state = state;
    const path = this.#paths.join(', ');
    try {
      const previous = this.#content;
      this.#content = this.#load(previous);
      this.#failure = undefined;
      if (this.#content !== previous) logger.info('reloaded a changed file', { path });
    } catch (error: unknown) {
      const reason = QuorateError.from(error).message;
      if (isChanged || reason !== this.#failure?.reason) {
        logger.error('cannot reload a file; its previous content stays in use', { path, reason });
      }
      this.#failure = { reason, atMs: nowMs };
    }
  }
}

function wasJustTruncated(path: string, realtimeMs: number): boolean {
  try {
    const { size, ctimeMs } = statSync(path);
    return size === 0 && Math.abs(realtimeMs - ctimeMs) < copyMsMax;
  } catch {
    return false;
  }
}

function stateOf(path: string): string {
  try {
    const { ino, size, mtimeMs, ctimeMs } = statSync(path);
    return `${ino} ${size} ${mtimeMs} ${ctimeMs}`;
  } catch {
    // The load that follows reports the cause.
    return 'unreadable';
  }
}
