import type { CallOptions, Key, KeyView } from './key-view.ts';

/** Maximum number of concurrent gets or deletes. */
const batchSize = 1_000;

/** Implements `KeyView.getMany`. */
export async function getMany<T>(
  view: Pick<KeyView<T>, 'get'>,
  keys: readonly Key[],
  options: CallOptions | undefined,
): Promise<(T | undefined)[]> {
  return mapInBatches(keys, (key) => view.get(key, options));
}

/** Makes one call for each key, with a bounded number in flight. */
export async function mapInBatches<Given extends Key, Result>(
  keys: readonly Given[],
  call: (key: Given) => Promise<Result>,
): Promise<Result[]> {
  const values: Result[] = [];
  for (let from = 0; from < keys.length; from += batchSize) {
    const batch = keys.slice(from, from + batchSize);
    values.push(...(await Promise.all(batch.map((key) => call(key)))));
  }
  return values;
}

/** Implements `KeyView.clear`. */
export async function clear(
  view: Pick<KeyView<unknown>, 'list' | 'delete'>,
  options: CallOptions | undefined,
): Promise<number> {
  let deleted = 0;
  let keys: Uint8Array[] = [];
  const deleteAll = async () => {
    await Promise.all(keys.map((key) => view.delete(key, options)));
    deleted += keys.length;
    keys = [];
  };
  // A binary prefix returns binary keys, which covers keys that are not valid UTF-8.
  const all = { prefix: new Uint8Array(), keysOnly: true } as const;
  for await (const { key } of view.list(all, options)) {
    keys.push(key);
    if (keys.length === batchSize) await deleteAll();
  }
  await deleteAll();
  return deleted;
}
