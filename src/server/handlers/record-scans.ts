/**
 * Bounds the memory of ExportEntries and ListEntries. A scan whose client has stopped reading keeps
 * its last response on the heap, and the response quota counts only its records and their encoding.
 */
import type { Entry } from '../../../generated/quorate/v1/cluster.ts';
import { QuorateError } from '../../base/quorate-error.ts';

export const scansMax = 64;

/** Limits the number of open scans on a node. */
export class RecordScans {
  #open = 0;

  /** Yields a scan's responses. @throws QuorateError OVERLOADED */
  async *run<Response>(
    responses: Iterable<Response> | AsyncIterable<Response>,
  ): AsyncIterable<Response> {
    if (this.#open === scansMax) {
      const message = `The node is already serving ${scansMax} exports and listings of its entries: retry, or use another node`;
      throw QuorateError.overloaded({ scans: scansMax }, message);
    }
    this.#open++;
    try {
      yield* responses;
    } finally {
      this.#open--;
    }
  }
}

/**
 * Creates a response that converts its records whenever it is encoded, and so never retains the
 * entries. They contain parsed JSON, which can be 20 times the size of its text.
 */
export function withLazyEntries<Fields extends object>(
  fields: Fields,
  convert: () => Entry[],
): Fields & { readonly entries: Entry[] } {
  const properties = { [convertKey]: { value: convert }, entries: lazyEntries };
  return Object.defineProperties({ ...fields }, properties) as Fields & { entries: Entry[] };
}

const convertKey = Symbol('convert');
/** Shared by all responses: V8 keeps a getter, and everything it refers to, until a full collection. */
const lazyEntries = {
  enumerable: true,
  get(this: { [convertKey](): Entry[] }): Entry[] {
    return this[convertKey]();
  },
};
