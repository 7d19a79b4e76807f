/** `TIMED_OUT` as 'timed-out'. */
type Word<Name extends string> = Name extends `${infer First}_${infer Rest}`
  ? `${Lowercase<First>}-${Word<Rest>}`
  : Lowercase<Name>;

type NamesOf<Values> = Exclude<keyof Values & string, 'UNSPECIFIED'>;

/** Maps a protobuf enum to and from kebab-case string literals. */
export interface EnumWords<Values extends Readonly<Record<string, number>>> {
  /** Enum number by name. */
  readonly values: Readonly<Record<Word<NamesOf<Values>>, Values[NamesOf<Values>]>>;
  /** Name by enum number; `undefined` for UNSPECIFIED and for values from newer releases. */
  readonly words: readonly (Word<NamesOf<Values>> | undefined)[];
}

export function enumWords<const Values extends Readonly<Record<string, number>>>(
  protoEnum: Values,
): EnumWords<Values> {
  const values: Record<string, number> = {};
  const words: string[] = [];
  for (const [name, value] of Object.entries(protoEnum)) {
    if (name === 'UNSPECIFIED') continue;
    const word = name.toLowerCase().replaceAll('_', '-');
    values[word] = value;
    words[value] = word;
  }
  return { values, words } as unknown as EnumWords<Values>;
}
