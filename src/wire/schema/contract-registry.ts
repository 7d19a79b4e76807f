import { createFileRegistry, fromBinary, type Registry } from '@bufbuild/protobuf';
import {
  type DescriptorProto,
  type EnumDescriptorProto,
  type FileDescriptorProto,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt';
import { fileDescriptorSet } from './descriptors.ts';

/** The descriptors and comments of the .proto files. */
export interface Contracts {
  readonly registry: Registry;
  /** Comments by fully qualified name, such as `quorate.v1.GetRequest.explain`. */
  readonly comments: ReadonlyMap<string, string>;
}

let loaded: Contracts | undefined;

/** Loads the descriptors on first use, because parsing them is slow. */
export function contracts(): Contracts {
  loaded ??= load();
  return loaded;
}

function load(): Contracts {
  const set = fromBinary(FileDescriptorSetSchema, fileDescriptorSet());
  const comments = new Map(set.file.flatMap((file) => commentsOf(file)));
  return { registry: createFileRegistry(set), comments };
}

type Named = { readonly name: string };

/** The descriptor.proto field numbers that make up SourceCodeInfo paths. */
const fields = {
  file: { messages: 4, enums: 5, services: 6 },
  message: { fields: 2, messages: 3, enums: 4 },
  enum: { values: 2 },
  service: { methods: 2 },
} as const;

function commentsOf(file: FileDescriptorProto): readonly (readonly [string, string])[] {
  const texts = new Map(
    file.sourceCodeInfo?.location.map(({ path, leadingComments }) => [
      path.join(),
      leadingComments.trim().replace(/\n */g, ' '),
    ]),
  );
  const found: [string, string][] = [];
  const visit = <Part extends Named>(
    parts: readonly Part[],
    scope: string,
    path: readonly number[],
    inside: (part: Part, name: string, path: readonly number[]) => void = () => undefined,
  ) => {
    for (const [index, part] of parts.entries()) {
      const name = `${scope}.${part.name}`;
      const at = [...path, index];
      found.push([name, texts.get(at.join()) ?? '']);
      inside(part, name, at);
    }
  };
  const inEnum = (part: EnumDescriptorProto, name: string, path: readonly number[]) =>
    visit(part.value, name, [...path, fields.enum.values]);
  const inMessage = (part: DescriptorProto, name: string, path: readonly number[]) => {
    visit(part.field, name, [...path, fields.message.fields]);
    visit(part.nestedType, name, [...path, fields.message.messages], inMessage);
    visit(part.enumType, name, [...path, fields.message.enums], inEnum);
  };
  visit(file.messageType, file.package, [fields.file.messages], inMessage);
  visit(file.enumType, file.package, [fields.file.enums], inEnum);
  visit(file.service, file.package, [fields.file.services], (part, name, path) =>
    visit(part.method, name, [...path, fields.service.methods]),
  );
  return found;
}
