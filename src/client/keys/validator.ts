/** Runs the validator of a `json` codec, which is a function or a schema. */
import { types } from 'node:util';
import { QuorateError } from '../../base/quorate-error.ts';
import { invalidValue } from '../../wire/value-proto.ts';

/** A schema that follows [Standard Schema](https://standardschema.dev), as zod's and valibot's do. */
export interface StandardSchema<T> {
  readonly '~standard': {
    readonly validate: (value: unknown) => SchemaResult<T> | Promise<SchemaResult<T>>;
  };
}

/** The output of a schema, or the reasons why it has rejected its input. */
type SchemaResult<T> =
  { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

/** One reason why a schema has rejected its input. */
interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The reason to refuse a validator that returns a promise. */
export const asyncValidator = 'json() needs a validator that is not async';

/**
 * Returns a function that builds a `T` or throws.
 *
 * @throws QuorateError INVALID_ARGUMENT if `validator` is neither a function nor a schema.
 */
export function parserOf<T>(
  validator: StandardSchema<T> | ((value: unknown) => T),
): (value: unknown) => T {
  // Some schemas are functions too, which return their errors instead of throwing them.
  const schema = (validator as Partial<StandardSchema<T>> | null)?.['~standard'];
  if (typeof schema?.validate !== 'function') {
    if (typeof validator === 'function') return validator;
    const message = 'the validator of json() must be a function or a Standard Schema';
    throw QuorateError.invalid('validator', message);
  }
  return (value) => {
    const result = synchronous(schema.validate(value), asyncValidator) as SchemaResult<T>;
    if (!result.issues) return result.value;
    throw new Error(formatIssues(result.issues), { cause: result.issues });
  };
}

/** Names only the first issue, because a large value may have thousands. */
function formatIssues([first, ...others]: readonly SchemaIssue[]): string {
  const steps = Array.from(first?.path ?? [], (step) =>
    typeof step === 'object' ? step.key : step,
  );
  const place = ['value', ...steps.map(String)].join('.');
  const more = others.length > 0 ? ` (and ${others.length} more)` : '';
  return `${place}: ${first?.message ?? 'the schema rejects it'}${more}`;
}

/** Returns the result of an application's function. @throws QuorateError INVALID_VALUE for a promise. */
export function synchronous<Result>(result: Result, message: string): Result {
  if (!types.isPromise(result)) return result;
  result.catch(() => undefined);
  throw invalidValue(message, 'codec');
}
