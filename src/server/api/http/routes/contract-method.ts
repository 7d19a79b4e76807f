import { QuorateError } from '../../../../base/quorate-error.ts';
import { jsonMethods } from '../../../../wire/json-methods.ts';
import { methods } from '../../../../wire/methods.ts';
import type { Handlers, StreamHandler, UnaryHandler } from '../../request/engine.ts';
import { parseJsonBody } from '../core/json-body.ts';

/**
 * A method of the contract for plain HTTP. JSON becomes the bytes that gRPC would have brought, so that
 * both go through the same decoders and handlers.
 */
export type ContractMethod = KindOfMethod & {
  /** The request in a message. @throws QuorateError naming the field. */
  readonly decode: (message: Buffer, isJson: boolean) => unknown;
  readonly encode: (answer: unknown, isJson: boolean) => Uint8Array;
};

type KindOfMethod =
  | { readonly isStream: false; readonly handle: UnaryHandler<unknown, unknown> }
  | { readonly isStream: true; readonly handle: StreamHandler<unknown, unknown> };

/** The methods that take one request, by their path. */
export function contractMethods(handlers: Handlers): ReadonlyMap<string, ContractMethod> {
  const json = new Map(jsonMethods().map((method) => [method.path, method]));
  const known = new Map<string, ContractMethod>();
  for (const [name, handle] of Object.entries(handlers)) {
    const method = methods[name as keyof Handlers];
    const inJson = json.get(method.path);
    if (inJson === undefined) continue;
    const encode = method.responseSerialize as (answer: unknown) => Buffer;
    known.set(method.path, {
      decode: (message, isJson) =>
        method.requestDeserialize(isJson ? fromJson(inJson, message) : message),
      encode: (answer, isJson) => {
        const bytes = encode(answer);
        if (!isJson) return bytes;
        return Buffer.from(`${JSON.stringify(inJson.responseDeserialize(bytes))}\n`);
      },
      // The table of handlers pairs each with a method of its kind.
      ...({ isStream: method.responseStream, handle } as KindOfMethod),
    });
  }
  return known;
}

function fromJson(
  { requestSerialize }: { readonly requestSerialize: (request: unknown) => Buffer },
  message: Buffer,
): Buffer {
  const request = parseJsonBody(message);
  try {
    return requestSerialize(request);
  } catch (error: unknown) {
    if (QuorateError.from(error).code === 'INVALID_VALUE') throw error;
    // To the command line, which shares this code, it is a mistake in what was typed.
    const details = { mayHaveApplied: false };
    throw new QuorateError('INVALID_ARGUMENT', details, QuorateError.from(error).message);
  }
}
