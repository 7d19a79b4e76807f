import {
  type DescEnum,
  type DescField,
  type DescMessage,
  type DescOneof,
  ScalarType,
} from '@bufbuild/protobuf';
import { type Contracts, contracts } from '../../../../wire/contract-registry.ts';
import { methods } from '../../../../wire/methods.ts';

/**
 * The contract in JSON Schema: the unary methods with their messages, as protobuf's JSON mapping has
 * them. The comments of the contract become the descriptions.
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
  readonly answer: Schema;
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
    return { path, service, name, description, request, answer: schemas.refer(method.output) };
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

  /** A reference to a message or enum, which is written on the way. */
  refer(type: DescMessage | DescEnum, isRequest = false): Schema {
    const standard = standardTypes[type.typeName];
    if (standard !== undefined) return standard;
    const name = type.typeName.replace(packagePrefix, '');
    if (!Object.hasOwn(this.written, name)) {
      // A message may contain itself.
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
 * At most one field of a oneof is set. The contract's requests need one where it says in which form
 * something comes, as `key_form`.
 */
function choiceOf({ name, fields }: DescOneof, isRequest: boolean): Schema {
  const one = fields.map(({ jsonName }) => ({ required: [jsonName] }));
  return { oneOf: isRequest && name.endsWith('_form') ? one : [...one, { not: { anyOf: one } }] };
}

const whole = { type: 'integer', format: 'int32' } as const;
const natural = { type: 'integer', minimum: 0, maximum: 2 ** 32 - 1 } as const;
/** Numbers of 64 bits are text, since JSON's readers have doubles. */
const longWhole = { type: 'string', pattern: '^-?[0-9]+$' } as const;
const longNatural = { type: 'string', pattern: '^[0-9]+$' } as const;

const base64 = '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$';

const scalars: Readonly<Record<ScalarType, Schema>> = {
  [ScalarType.DOUBLE]: { type: 'number' },
  [ScalarType.FLOAT]: { type: 'number' },
  [ScalarType.INT64]: longWhole,
  [ScalarType.UINT64]: longNatural,
  [ScalarType.INT32]: whole,
  [ScalarType.FIXED64]: longNatural,
  [ScalarType.FIXED32]: natural,
  [ScalarType.BOOL]: { type: 'boolean' },
  [ScalarType.STRING]: { type: 'string' },
  [ScalarType.BYTES]: { type: 'string', contentEncoding: 'base64', pattern: base64 },
  [ScalarType.UINT32]: natural,
  [ScalarType.SFIXED32]: whole,
  [ScalarType.SFIXED64]: longWhole,
  [ScalarType.SINT32]: whole,
  [ScalarType.SINT64]: longWhole,
};

/** The types of protobuf that have a form of their own in JSON. */
const standardTypes: Readonly<Record<string, Schema>> = {
  'google.protobuf.Duration': { type: 'string', pattern: '^[0-9]+([.][0-9]{1,9})?s$' },
  'google.protobuf.Timestamp': { type: 'string', format: 'date-time' },
  'google.protobuf.Value': {},
};
