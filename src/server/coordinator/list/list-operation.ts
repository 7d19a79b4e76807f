import { bytesToMapKey } from '../../../base/bytes.ts';
import { QuorateError } from '../../../base/quorate-error.ts';
import type { RequestCoalescer } from '../../../base/request-coalescer.ts';
import type { KeyRange } from '../../../model/key-range.ts';
import type { PackedRecord } from '../../../model/packed-records.ts';
import {
  type Page,
  type PageContext,
  type PageQuery,
  PageReader,
  pageKeysMax,
} from './page-reader.ts';

/** The dependencies of a {@link ListOperation}. */
export interface ListContext extends PageContext {
  readonly openLists: OpenLists;
}

/** State shared by all lists on a node. */
interface OpenLists {
  count: number;
  /** Lets concurrent lists of the same range share page reads. */
  readonly joined: RequestCoalescer<Page | QuorateError>;
}

interface Query extends Omit<PageQuery, 'compared'> {
  readonly range: KeyRange;
  readonly limit?: number | undefined;
}

/** Above this many open lists, read-ahead is disabled to save memory. */
const readingAheadMax = 16;

/** Runs one list, page by page; see PageReader. */
export class ListOperation {
  readonly #context: ListContext;
  readonly #query: Query;
  readonly #reader: PageReader;
  #keysLeft: number;
  /** Size of the next page. It doubles, because an older replica counts tombstones against it. */
  #pageKeys: number;

  constructor(context: ListContext, query: Query) {
    this.#context = context;
    this.#query = query;
    this.#reader = new PageReader(context, query);
    this.#keysLeft = query.limit ?? Number.POSITIVE_INFINITY;
    this.#pageKeys = Math.min(this.#keysLeft, pageKeysMax);
  }

  /**
   * Yields the records in order, and reads the next page while the caller consumes one.
   *
   * @throws QuorateError as a get at the level of the list.
   */
  async *run(): AsyncIterable<readonly PackedRecord[]> {
    const { openLists } = this.#context;
    openLists.count++;
    let reading: Promise<Page | QuorateError> | undefined = this.#read(this.#query.range);
    try {
      while (reading !== undefined) {
        const page: Page | QuorateError = await reading;
        reading = undefined;
        if (page instanceof QuorateError) throw page;
        const { records, remaining } = page;
        this.#pageKeys = Math.min(2 * this.#pageKeys, pageKeysMax);
        const taken = records.length > this.#keysLeft ? records.slice(0, this.#keysLeft) : records;
        this.#keysLeft -= taken.length;
        const isCrowded = openLists.count > readingAheadMax;
        const hasMore = remaining !== undefined && this.#keysLeft > 0;
        if (hasMore && !isCrowded) reading = this.#read(remaining);
        if (taken.length > 0) yield taken;
        // The list may have been cancelled meanwhile, and would hold its page during another read.
        if (hasMore && isCrowded && this.#keysLeft > 0) reading = this.#read(remaining);
      }
    } finally {
      openLists.count--;
      await reading;
    }
  }

  /** Cancels the list, which would otherwise keep scanning until it finds a key to yield. */
  end(): void {
    this.#keysLeft = 0;
  }

  /** Reads the next page, coalescing identical reads. Errors are returned, not thrown. */
  #read(range: KeyRange): Promise<Page | QuorateError> {
    const { isKeysOnly, isReverse, level, omits, view } = this.#query;
    const keys = this.#pageKeys;
    const bounds = [range.start, range.end].map((key) => key && bytesToMapKey(key));
    const name = JSON.stringify([...bounds, keys, isKeysOnly, isReverse, level, omits, `${view}`]);
    return this.#context.openLists.joined.run(name, () => this.#reader.read(range, keys));
  }
}
