/**
 * Repairs descriptor sets that have no imports and use relative type names, as some tools write
 * them, including Node's gRPC loader. Both imports and full names can be derived from the
 * declarations.
 */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  type DescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";

/** Adds imports to a set in which no file has any, and makes type names fully qualified. */
export function linkDescriptorFiles(descriptorSet: Uint8Array): Uint8Array {
  const set = fromBinary(FileDescriptorSetSchema, descriptorSet);
  const filesByType = new Map<string, string>();
  for (const file of set.file) declare(file, file.package, file.name, filesByType);
  for (const file of set.file) linkFile(file, filesByType);
  return toBinary(FileDescriptorSetSchema, set);
}

const OPTIONS = /^\.google\.protobuf\.\w+Options$/;

type Declaring = Pick<DescriptorProto, "enumType"> & {
  readonly messageType?: readonly DescriptorProto[];
  readonly nestedType?: readonly DescriptorProto[];
};

/** Records the file that declares each type. */
function declare(
  { enumType, messageType = [], nestedType = [] }: Declaring,
  scope: string,
  file: string,
  filesByType: Map<string, string>,
): void {
  for (const { name } of enumType) filesByType.set(within(scope, name), file);
  for (const message of [...messageType, ...nestedType]) {
    const name = within(scope, message.name);
    filesByType.set(name, file);
    declare(message, name, file, filesByType);
  }
}

function linkFile(file: FileDescriptorProto, filesByType: ReadonlyMap<string, string>): void {
  const imports = new Set<string>();
  const link = (name: string, scope: string): string => {
    const found = findType(name, scope, filesByType);
    const declaringFile = found === undefined ? undefined : filesByType.get(found);
    if (declaringFile !== undefined && declaringFile !== file.name) imports.add(declaringFile);
    return found === undefined ? name : `.${found}`;
  };
  const linkFields = (fields: readonly FieldDescriptorProto[], scope: string): void => {
    for (const field of fields) {
      if (field.typeName !== "") field.typeName = link(field.typeName, scope);
      if (field.extendee !== "") field.extendee = link(field.extendee, scope);
    }
  };
  const linkMessage = (message: DescriptorProto, outer: string): void => {
    const scope = within(outer, message.name);
    // Tools such as Node's gRPC loader also list each extension as a field with a dotted name. Drop
    // those duplicates.
    message.field = message.field.filter(({ name }) => !name.includes("."));
    linkFields([...message.field, ...message.extension], scope);
    for (const nested of message.nestedType) linkMessage(nested, scope);
  };
  for (const message of file.messageType) linkMessage(message, file.package);
  linkFields(file.extension, file.package);
  // Drop the declarations of custom options, since tools such as Node's gRPC loader omit the
  // options' values.
  file.extension = file.extension.filter(({ extendee }) => !OPTIONS.test(extendee));
  for (const method of file.service.flatMap((service) => service.method)) {
    method.inputType = link(method.inputType, file.package);
    method.outputType = link(method.outputType, file.package);
  }
  file.dependency.push(...imports);
}

/** Resolves a type name, starting in the scope that uses it and moving outwards. */
function findType(
  name: string,
  scope: string,
  filesByType: ReadonlyMap<string, string>,
): string | undefined {
  if (name.startsWith(".")) return name.slice(1);
  for (let outer = scope; ; outer = outer.slice(0, Math.max(outer.lastIndexOf("."), 0))) {
    const candidate = within(outer, name);
    if (filesByType.has(candidate)) return candidate;
    if (outer === "") return undefined;
  }
}

function within(scope: string, name: string): string {
  return scope === "" ? name : `${scope}.${name}`;
}
