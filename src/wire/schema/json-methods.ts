import {
  type DescMethod,
  type DescMethodServerStreaming,
  type DescMethodUnary,
  fromBinary,
  fromJson,
  type JsonValue,
  type Registry,
  toBinary,
  toJson,
} from '@bufbuild/protobuf';
import { asBuffer } from '../../base/bytes.ts';
import { parseIfRounded, stringifyExact } from '../../base/exact-json.ts';
import { QuorateError } from '../../base/quorate-error.ts';
import { checkStepCount } from '../../model/transaction.ts';
import { namingStep } from '../codecs/transaction-proto.ts';
import { contracts } from './contract-registry.ts';
import { decodeAroundValues, encodeAroundValues } from './json-values.ts';
import { type Method, methodAt } from './methods.ts';

/**
 * A method with ProtoJSON requests and responses, as in grpcurl, derived from descriptors. Requests
 * may use `text_key` or `textKey`; responses use camel case.
 */
export interface JsonMethod extends Pick<Method<unknown, unknown>, 'path' | 'isWrite'> {
  /** As `package.Service/Method`. */
  readonly name: string;
  readonly responseStream: boolean;
  /**
   * Converts a request, which may contain `LongNumber`s.
   *
   * @throws QuorateError CONFIGURATION for a schema mismatch, or INVALID_VALUE.
   */
  readonly prepare: (request: unknown) => JsonCall;
}

/** A request in protobuf, and the conversion of each of its responses to a line of ProtoJSON. */
export interface JsonCall {
  readonly request: Buffer;
  readonly format: (response: Uint8Array) => string;
}

type Described = DescMethodUnary | DescMethodServerStreaming;

const internalPrefix = 'quorate.internal.';

let loaded: readonly JsonMethod[] | undefined;

/** The public unary and server-streaming methods, loaded on first use because that is slow. */
export function jsonMethods(): readonly JsonMethod[] {
  loaded ??= loadMethods();
  return loaded;
}

function loadMethods(): readonly JsonMethod[] {
  const { registry } = contracts();
  const services = [...registry].filter((type) => type.kind === 'service');
  return services
    .filter(({ typeName }) => !typeName.startsWith(internalPrefix))
    .flatMap((service) => service.methods.filter(takesOneRequest))
    .map((method) => jsonMethod(registry, method));
}

function takesOneRequest(method: DescMethod): method is Described {
  return method.methodKind === 'unary' || method.methodKind === 'server_streaming';
}

function jsonMethod(registry: Registry, { parent, name, input, output, methodKind }: Described) {
  const fullName = `${parent.typeName}/${name}`;
  const decode = (bytes: Uint8Array) => toJson(output, fromBinary(output, bytes), { registry });
  const asTextField = input.field['jsonAsText'];
  const prepare = (json: unknown): JsonCall => {
    let restoresJson = false;
    const encode = (indexed: unknown) => {
      const message = fromJson(input, indexed as JsonValue, { registry });
      // The `json` field of protobuf would round long numbers, so the value travels as text.
      restoresJson = asTextField !== undefined && Reflect.get(message, 'jsonAsText') !== true;
      return toBinary(input, restoresJson ? { ...message, ...{ jsonAsText: true } } : message);
    };
    const format = (bytes: Uint8Array) => {
      const message = decodeAroundValues(output, bytes, decode) as Fields;
      return restoresJson ? formatWithJson(message) : JSON.stringify(message);
    };
    try {
      return { request: asBuffer(encodeAroundValues(input, json, encode)), format };
    } catch (error: unknown) {
      if (error instanceof QuorateError) throw error;
      const message = explain(registry, error instanceof Error ? error.message : String(error));
      throw new QuorateError('CONFIGURATION', {}, message);
    }
  };
  return {
    name: fullName,
    path: `/${fullName}`,
    isWrite: methodAt(`/${fullName}`)?.isWrite ?? false,
    responseStream: methodKind === 'server_streaming',
    prepare: 'steps' in input.field ? (json: unknown) => prepareSteps(prepare, json) : prepare,
  };
}

/** The library's errors have no path, so after an error each step is converted alone to find its source. */
function prepareSteps(prepare: JsonMethod['prepare'], json: unknown): JsonCall {
  const { steps } = Object(json);
  if (!Array.isArray(steps)) return prepare(json);
  checkStepCount(steps.length);
  try {
    return prepare(json);
  } catch (error: unknown) {
    for (const [index, step] of steps.entries())
      namingStep(index, () => prepare({ steps: [step] }));
    throw error;
  }
}

type Fields = Readonly<Record<string, unknown>>;

/** Serializes a response, with each JSON text moved from `value` to `json`. */
function formatWithJson(message: Fields): string {
  let stringify = (json: unknown): string => JSON.stringify(json);
  const restore = ({ valueIsJson, ...fields }: Fields): Fields => {
    const members = Object.entries(fields).map(([name, member]: [string, unknown]) => {
      if (name === 'current') return [name, restore(member as Fields)];
      if (name === 'entries' || name === 'changes')
        return [name, (member as Fields[]).map(restore)];
      if (name !== 'value' || !valueIsJson) return [name, member];
      const exact = parseIfRounded(String(member), true);
      if (exact !== undefined) stringify = stringifyExact;
      return ['json', exact ?? JSON.parse(String(member))];
    });
    return Object.fromEntries(members);
  };
  const restored = restore(message);
  return stringify(restored);
}

/** Appends the valid fields or values to the library's error, which names only the type. */
function explain(registry: Registry, problem: string): string {
  const [, typeName = ''] = /^cannot decode (?:message|enum) (\S+) from JSON/.exec(problem) ?? [];
  if (typeName === 'google.protobuf.Duration') return `${problem}: write seconds such as "1.5s"`;
  const type = registry.get(typeName);
  const parts = type?.kind === 'enum' ? type.values : type?.kind === 'message' ? type.fields : [];
  if (parts.length === 0 || typeName.startsWith('google.')) return problem;
  return `${problem}; it takes ${parts.map(({ name }) => name).join(', ')}`;
}
