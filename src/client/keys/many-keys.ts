import type { CallOptions, Key, KeyView } from './key-view.ts';

/** How many keys are read or deleted at once. */
const atOnce = 1_000;

/** `KeyView.getMany`. */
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
  for (let from = 0; from < keys.length; from += atOnce) {
    const part = keys.slice(from, from + atOnce);
    values.push(...(await Promise.all(part.map((key) => call(key)))));
  }
  return values;
}

/** `KeyView.clear`. */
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
  // In bytes, since not every key may be text.
  const all = { prefix: new Uint8Array(), keysOnly: true } as const;
  for await (const { key } of view.list(all, options)) {
    keys.push(key);
    if (keys.length === atOnce) await deleteAll();
  }
  await deleteAll();
  return deleted;
}
