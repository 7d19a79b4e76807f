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
import { QuorateError } from '../../base/quorate-error.ts';
import { contracts } from './contract-registry.ts';
import { decodeAroundValues, encodeAroundValues } from './json-values.ts';
import { type Method, methodAt } from './methods.ts';

/**
 * A method with ProtoJSON requests and responses, as in grpcurl, derived from descriptors. Requests
 * may use `text_key` or `textKey`; responses use camel case.
 */
export interface JsonMethod extends Method<unknown, unknown> {
  /** As `package.Service/Method`. */
  readonly name: string;
  /** @throws QuorateError CONFIGURATION for a schema mismatch, or INVALID_VALUE. */
  readonly requestSerialize: (request: unknown) => Buffer;
  readonly responseStream: boolean;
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
  const encode = (json: unknown) =>
    toBinary(input, fromJson(input, json as JsonValue, { registry }));
  const decode = (bytes: Uint8Array) => toJson(output, fromBinary(output, bytes), { registry });
  return {
    name: fullName,
    path: `/${fullName}`,
    isWrite: methodAt(`/${fullName}`)?.isWrite ?? false,
    responseStream: methodKind === 'server_streaming',
    requestSerialize: (request: unknown) => {
      try {
        return asBuffer(encodeAroundValues(input, request, encode));
      } catch (error: unknown) {
        if (error instanceof QuorateError) throw error;
        const message = explain(registry, error instanceof Error ? error.message : String(error));
        throw new QuorateError('CONFIGURATION', {}, message);
      }
    },
    responseDeserialize: (bytes: Buffer) => decodeAroundValues(output, bytes, decode),
  };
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
