import { asBuffer } from '../../../../base/bytes.ts';
import { parseIfRounded, stringifyExact } from '../../../../base/exact-json.ts';
import { QuorateError } from '../../../../base/quorate-error.ts';
import type { ListPart, WatchEvents } from '../../../../model/range-request.ts';
import { jsonMethods } from '../../../../wire/schema/json-methods.ts';
import { methods } from '../../../../wire/schema/methods.ts';
import type { Handlers, StreamHandler, UnaryHandler } from '../../request/engine.ts';
import { decodeStreamRequest } from '../../request/stream-request.ts';
import { parseJsonBody } from '../core/json-body.ts';

/**
 * A gRPC method served over HTTP. JSON is transcoded to protobuf first, so both protocols share
 * their decoders and handlers.
 */
export type ContractMethod = KindOfMethod & {
  readonly path: string;
  readonly isWrite: boolean;
  /** @throws QuorateError naming the invalid field. */
  readonly decode: (message: Buffer, isJson: boolean) => unknown;
  readonly encode: (response: unknown, isJson: boolean) => Uint8Array;
};

type KindOfMethod =
  | { readonly isStream: false; readonly handle: UnaryHandler<unknown, unknown> }
  | { readonly isStream: true; readonly handle: StreamHandler<unknown, unknown> };

/** The unary and server-streaming methods by path. */
export function contractMethods(handlers: Handlers): ReadonlyMap<string, ContractMethod> {
  const json = new Map(jsonMethods().map((method) => [method.path, method]));
  const known = new Map<string, ContractMethod>();
  for (const [name, handle] of Object.entries(handlers)) {
    const method = methods[name as keyof Handlers];
    const jsonMethod = json.get(method.path);
    if (jsonMethod === undefined) continue;
    const decode = method.responseStream
      ? (message: Buffer) => decodeStreamRequest(name as keyof Handlers, message)
      : method.requestDeserialize;
    const encode = method.responseSerialize as (response: unknown) => Buffer;
    known.set(method.path, {
      path: method.path,
      isWrite: method.isWrite,
      decode: (message, isJson) => decode(isJson ? fromJson(jsonMethod, message) : message),
      encode: (response, isJson) => {
        const bytes = encode(response);
        if (!isJson) return bytes;
        const message = jsonMethod.responseDeserialize(bytes);
        if (name === 'list' || name === 'watch')
          restoreDigits(message as RangeJson, response as ListPart | WatchEvents);
        return Buffer.from(`${stringifyExact(message)}\n`);
      },
      // The `Handlers` type guarantees that each handler matches its method's kind.
      ...({ isStream: method.responseStream, handle } as KindOfMethod),
    });
  }
  return known;
}

/** A ListResponse or a WatchResponse in ProtoJSON. */
type RangeJson = Partial<Record<'entries' | 'changes', readonly { json?: unknown }[]>>;

/** Restores the long integers that were rounded on their way through `google.protobuf.Value`. */
function restoreDigits({ entries, changes }: RangeJson, response: ListPart | WatchEvents): void {
  const stored = 'entries' in response ? response.entries : response.changes;
  for (const [index, item] of (entries ?? changes ?? []).entries()) {
    const value = 'json' in item ? stored[index]?.record?.value : undefined;
    if (value !== undefined)
      item.json = parseIfRounded(asBuffer(value.bytes).toString()) ?? item.json;
  }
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
    // The serializer, which the CLI shares, reports bad input as CONFIGURATION.
    const details = { mayHaveApplied: false };
    throw new QuorateError('INVALID_ARGUMENT', details, QuorateError.from(error).message);
  }
}
