import {
  type DescEnum,
  type DescField,
  type DescMessage,
  type DescOneof,
  ScalarType,
} from '@bufbuild/protobuf';
import { type Contracts, contracts } from '../../../../wire/schema/contract-registry.ts';
import { methods } from '../../../../wire/schema/methods.ts';

/**
 * JSON Schemas of the unary methods in the ProtoJSON mapping. Comments in the .proto files become
 * descriptions.
 */
export interface ContractSchemas {
  readonly methods: readonly SchemaMethod[];
  /** By the name of the message or enum within its package. */
  readonly schemas: Readonly<Record<string, Schema>>;
}

export interface SchemaMethod {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly service: string;
  readonly name: string;
  readonly description: string;
  readonly request: Schema;
  readonly response: Schema;
}

export type Schema = Readonly<Record<string, unknown>>;

export function contractSchemas(): ContractSchemas {
  const known = contracts();
  const { registry, comments } = known;
  const schemas = new SchemaWriter(known);
  const found = Object.values(methods).flatMap(({ path, requestStream, responseStream }) => {
    const [, service = '', name = ''] = path.split('/');
    const method = registry.getService(service)?.methods.find((each) => each.name === name);
    if (method === undefined || requestStream || responseStream) return [];
    const description = comments.get(`${service}.${name}`) ?? '';
    const request = schemas.refer(method.input, true);
    return { path, service, name, description, request, response: schemas.refer(method.output) };
  });
  return { methods: found, schemas: schemas.written };
}

const packagePrefix = 'quorate.v1.';

class SchemaWriter {
  readonly written: Record<string, Schema> = {};
  readonly #comments: Contracts['comments'];

  constructor({ comments }: Contracts) {
    this.#comments = comments;
  }

  /** Returns a reference to a message or enum, generating its schema on first use. */
  refer(type: DescMessage | DescEnum, isRequest = false): Schema {
    const standard = wellKnownTypes[type.typeName];
    if (standard !== undefined) return standard;
    const name = type.typeName.replace(packagePrefix, '');
    if (!Object.hasOwn(this.written, name)) {
      // The placeholder stops the recursion for a message that contains itself.
      this.written[name] = {};
      this.written[name] = type.kind === 'enum' ? this.#enum(type) : this.#message(type, isRequest);
    }
    return { $ref: `#/components/schemas/${name}` };
  }

  #enum(type: DescEnum): Schema {
    const lines = type.values.map(
      ({ name }) => `- \`${name}\`: ${this.#comments.get(`${type.typeName}.${name}`)}`,
    );
    const description = [this.#comments.get(type.typeName), '', ...lines].join('\n');
    return { type: 'string', description, enum: type.values.map(({ name }) => name) };
  }

  #message(type: DescMessage, isRequest: boolean): Schema {
    const properties = Object.fromEntries(
      type.fields.map((field) => {
        const description = this.#comments.get(`${type.typeName}.${field.name}`);
        return [field.jsonName, { ...this.#field(field), description }];
      }),
    );
    const choices = type.oneofs.map((oneof) => choiceOf(oneof, isRequest));
    return {
      type: 'object',
      description: this.#comments.get(type.typeName),
      properties,
      ...(isRequest && { additionalProperties: false }),
      ...(choices.length > 0 && { allOf: choices }),
    };
  }

  #field(field: DescField): Schema {
    switch (field.fieldKind) {
      case 'scalar':
        return scalars[field.scalar];
      case 'message':
        return this.refer(field.message);
      case 'enum':
        return this.refer(field.enum);
      case 'map':
        return { type: 'object' };
      case 'list':
        return { type: 'array', items: this.#element(field) };
    }
  }

  #element(field: DescField & { fieldKind: 'list' }): Schema {
    if (field.listKind === 'scalar') return scalars[field.scalar];
    return this.refer(field.listKind === 'enum' ? field.enum : field.message);
  }
}

/**
 * At most one field of a oneof may be set. In requests, a oneof named `*_form`, such as `key_form`,
 * requires exactly one.
 */
function choiceOf({ name, fields }: DescOneof, isRequest: boolean): Schema {
  const one = fields.map(({ jsonName }) => ({ required: [jsonName] }));
  return { oneOf: isRequest && name.endsWith('_form') ? one : [...one, { not: { anyOf: one } }] };
}

const signed32 = { type: 'integer', format: 'int32' } as const;
const unsigned32 = { type: 'integer', minimum: 0, maximum: 2 ** 32 - 1 } as const;
/** ProtoJSON encodes 64-bit integers as strings, because doubles would lose precision. */
const signed64 = { type: 'string', pattern: '^-?[0-9]+$' } as const;
const unsigned64 = { type: 'string', pattern: '^[0-9]+$' } as const;

const base64 = '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$';

const scalars: Readonly<Record<ScalarType, Schema>> = {
  [ScalarType.DOUBLE]: { type: 'number' },
  [ScalarType.FLOAT]: { type: 'number' },
  [ScalarType.INT64]: signed64,
  [ScalarType.UINT64]: unsigned64,
  [ScalarType.INT32]: signed32,
  [ScalarType.FIXED64]: unsigned64,
  [ScalarType.FIXED32]: unsigned32,
  [ScalarType.BOOL]: { type: 'boolean' },
  [ScalarType.STRING]: { type: 'string' },
  [ScalarType.BYTES]: { type: 'string', contentEncoding: 'base64', pattern: base64 },
  [ScalarType.UINT32]: unsigned32,
  [ScalarType.SFIXED32]: signed32,
  [ScalarType.SFIXED64]: signed64,
  [ScalarType.SINT32]: signed32,
  [ScalarType.SINT64]: signed64,
};

/** Well-known types with a special JSON mapping. */
const wellKnownTypes: Readonly<Record<string, Schema>> = {
  'google.protobuf.Duration': { type: 'string', pattern: '^[0-9]+([.][0-9]{1,9})?s$' },
  'google.protobuf.Timestamp': { type: 'string', format: 'date-time' },
  'google.protobuf.Value': {},
};
