/**
 * A stream that is awaited once for each chunk of input, because a promise for each element would
 * cost more than parsing the element.
 *
 * Chunks may be lazy, which keeps a reader's errors in input order. A consumer must
 * therefore finish each chunk before it requests the next one.
 */
export type Chunked<Element> = AsyncIterable<Iterable<Element>>;

/** Applies a generator to each chunk. */
export async function* mapChunks<Chunk, Element>(
  chunks: AsyncIterable<Chunk>,
  map: (chunk: Chunk) => Iterable<Element>,
): Chunked<Element> {
  for await (const chunk of chunks) yield map(chunk);
}

/** Yields one element at a time, for code that favors simplicity over speed. */
export async function* elementsOf<Element>(chunks: Chunked<Element>): AsyncIterable<Element> {
  for await (const chunk of chunks) for (const element of chunk) yield element;
}
