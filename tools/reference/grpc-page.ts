/** Renders the public gRPC API from the protobuf descriptors and their comments. */
import {
  type DescEnum,
  type DescField,
  type DescMessage,
  type DescService,
  ScalarType,
} from '@bufbuild/protobuf';
import { contracts } from '../../src/wire/schema/contract-registry.ts';
import { code, headingLink, page, prose, table } from './markdown.ts';

const packagePrefix = 'quorate.v1.';

export function grpcPage(): string {
  const types = [...contracts().registry].filter(({ typeName }) =>
    typeName.startsWith(packagePrefix),
  );
  return page('gRPC API', 'proto/quorate/v1', [
    'Package `quorate.v1`. See also [using gRPC](../develop/grpc.md), [errors](errors.md) and [limits](limits.md).',
    '## Services',
    ...types.filter((type) => type.kind === 'service').flatMap(serviceSection),
    '## Messages',
    ...types.filter((type) => type.kind === 'message').flatMap(messageSection),
    '## Enums',
    ...types.filter((type) => type.kind === 'enum').flatMap(enumSection),
  ]);
}

function comment(...path: readonly string[]): string {
  return contracts().comments.get(path.join('.')) ?? '';
}

function introduction(typeName: string): readonly string[] {
  return [`### ${typeName.slice(packagePrefix.length)}`, prose(comment(typeName))];
}

function typeLink({ typeName }: DescMessage | DescEnum): string {
  return typeName.startsWith(packagePrefix)
    ? headingLink(typeName.slice(packagePrefix.length))
    : typeName;
}

function serviceSection({ typeName, methods }: DescService): readonly string[] {
  const rows = methods.map(({ name, input, output, proto }) => [
    code(name),
    `${proto.clientStreaming ? 'stream ' : ''}${typeLink(input)}`,
    `${proto.serverStreaming ? 'stream ' : ''}${typeLink(output)}`,
    comment(typeName, name),
  ]);
  return [...introduction(typeName), table(['Method', 'Request', 'Response', 'Description'], rows)];
}

function messageSection({ typeName, fields }: DescMessage): readonly string[] {
  const rows = fields.map((field) => [
    code(field.name),
    String(field.number),
    fieldType(field),
    comment(typeName, field.name),
  ]);
  return [
    ...introduction(typeName),
    table(['Field', 'Number', 'Type', 'Description'], rows) || 'No fields.',
  ];
}

function fieldType(field: DescField): string {
  const scalarName = (scalar: ScalarType): string => ScalarType[scalar].toLowerCase();
  const type =
    field.scalar === undefined ? typeLink(field.message ?? field.enum) : scalarName(field.scalar);
  if (field.fieldKind === 'map') return `map<${scalarName(field.mapKey)}, ${type}>`;
  if (field.fieldKind === 'list') return `repeated ${type}`;
  if (field.oneof !== undefined) return `${type} (oneof ${code(field.oneof.name)})`;
  return field.proto.proto3Optional ? `optional ${type}` : type;
}

function enumSection({ typeName, values }: DescEnum): readonly string[] {
  const rows = values.map(({ name, number }) => [
    code(name),
    String(number),
    comment(typeName, name),
  ]);
  return [...introduction(typeName), table(['Value', 'Number', 'Description'], rows)];
}
