/**
 * Selects the files of a descriptor set that a service needs, and strips the parts that it does not
 * need.
 */
import {
  create,
  createFileRegistry,
  type DescFile,
  type DescMessage,
  type DescService,
  type FileRegistry,
  fromBinary,
  toBinary,
} from "@bufbuild/protobuf";
import { nestedTypes, protoCamelCase } from "@bufbuild/protobuf/reflect";
import {
  type DescriptorProto,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  type FileDescriptorSet,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";
import { ServerError } from "#core/errors/index";
import { collectFilesWithImports, type RawDescriptorFile } from "./raw-files.ts";

/**
 * Matches protobuf's option types, such as `google.protobuf.FieldOptions`. Their extensions declare
 * custom options, not fields of users' messages.
 */
const OPTIONS = /^\.?google\.protobuf\.\w+Options$/;

/** Files that declare `google.protobuf.Any`. Node's gRPC loader uses the second name. */
const ANY_FILES: ReadonlySet<string> = new Set([
  "google/protobuf/any.proto",
  "google_protobuf.proto",
]);

/**
 * Builds a registry of the types in a descriptor set.
 *
 * @throws ServerError `CONTRACT_INVALID` if the types are inconsistent
 */
export function buildProtobufRegistry(set: FileDescriptorSet): FileRegistry {
  for (const { messageType } of set.file) messageType.forEach(nameFields);
  try {
    return createFileRegistry(set);
  } catch (error) {
    const text = `the descriptor set does not fit together: ${(error as Error).message}`;
    throw new ServerError("CONTRACT_INVALID", text);
  }
}

/**
 * Fills in the JSON names of fields, which some compilers leave out because they follow from the
 * field names.
 */
function nameFields({ field, nestedType }: DescriptorProto): void {
  for (const each of field) {
    if (each.jsonName === "") each.jsonName = protoCamelCase(each.name);
  }
  nestedType.forEach(nameFields);
}

/**
 * Decodes the files of a descriptor set, which must be ordered with imports first.
 * @throws ServerError `CONTRACT_INVALID`
 */
export function decodeDescriptorFiles(files: readonly RawDescriptorFile[]): FileDescriptorSet {
  try {
    const file = files.map(({ bytes }) => fromBinary(FileDescriptorProtoSchema, bytes));
    return create(FileDescriptorSetSchema, { file });
  } catch (error) {
    const text = `the descriptor set cannot be read: ${(error as Error).message}`;
    throw new ServerError("CONTRACT_INVALID", text);
  }
}

/**
 * Decodes a file and its imports. If these include `Any`, decodes all files, since an `Any` may
 * hold a type that no file imports.
 *
 * @throws ServerError `CONTRACT_INVALID` if imported files are missing
 */
export function decodeFileWithImports(
  all: readonly RawDescriptorFile[],
  start: RawDescriptorFile,
): FileDescriptorSet {
  const imported = filesWithImports(all, [start]);
  const holdsAny = imported.some(({ name }) => ANY_FILES.has(name));
  return decodeDescriptorFiles(holdsAny ? filesWithImports(all, all) : imported);
}

function filesWithImports(
  all: readonly RawDescriptorFile[],
  starts: readonly RawDescriptorFile[],
): readonly RawDescriptorFile[] {
  const { files, missing } = collectFilesWithImports(all, starts);
  if (missing.length === 0) return files;
  const text = `the descriptor set lacks ${missing.join(", ")}; let protoc add it`;
  throw new ServerError("CONTRACT_INVALID", `${text} with --include_imports`);
}

/** Encodes the files that a service needs as a `FileDescriptorSet`. */
export function encodeServiceDescriptorSet(
  registry: FileRegistry,
  service: DescService,
): Uint8Array {
  const needed = findNeeded(registry, service.file);
  // Keep the files in the order of the protobuf registry, in which imported files come first.
  const files = [...registry.files].filter((file) => needed.has(file));
  const set = create(FileDescriptorSetSchema, {
    file: files.map((file) => reduced(file.proto, namesOf(referencesOf(file), file))),
  });
  return toBinary(FileDescriptorSetSchema, set);
}

function namesOf(references: ReadonlySet<DescFile>, file: DescFile): string[] {
  return [...references].filter((other) => other !== file).map(({ proto }) => proto.name);
}

function findNeeded(registry: FileRegistry, start: DescFile): ReadonlySet<DescFile> {
  const needed = new Set<DescFile>();
  const waiting = [start];
  for (let file = waiting.pop(); file !== undefined; file = waiting.pop()) {
    if (needed.has(file)) continue;
    needed.add(file);
    waiting.push(...referencesOf(file));
    if (holdsAny(file)) waiting.push(...filesWithMessages(registry));
    if (waiting.length === 0) waiting.push(...filesThatExtend(registry, needed));
  }
  return needed;
}

/** Returns the files with messages that an `Any` could hold. */
function filesWithMessages({ files }: FileRegistry): DescFile[] {
  return [...files].filter(({ messages, proto }) => {
    return messages.length > 0 && proto.name !== "google/protobuf/descriptor.proto";
  });
}

function holdsAny(file: DescFile): boolean {
  return ANY_FILES.has(file.proto.name);
}

function filesThatExtend(registry: FileRegistry, needed: ReadonlySet<DescFile>): DescFile[] {
  return [...registry.files].filter(
    (file) =>
      !needed.has(file) &&
      file.extensions.some(
        ({ extendee }) => needed.has(extendee.file) && !OPTIONS.test(extendee.typeName),
      ),
  );
}

/** Returns the files that declare the types that a file refers to. */
function referencesOf(file: DescFile): ReadonlySet<DescFile> {
  const found = new Set<DescFile>();
  const addFields = ({ fields }: Pick<DescMessage, "fields">): void => {
    for (const { message, enum: enumeration } of fields) {
      if (message !== undefined) found.add(message.file);
      if (enumeration !== undefined) found.add(enumeration.file);
    }
  };
  for (const type of nestedTypes(file)) {
    if (type.kind === "message") addFields(type);
    if (type.kind === "service") {
      for (const { input, output } of type.methods) found.add(input.file).add(output.file);
    }
    if (type.kind === "extension" && !OPTIONS.test(type.extendee.typeName)) {
      found.add(type.extendee.file);
      if (type.message !== undefined) found.add(type.message.file);
      if (type.enum !== undefined) found.add(type.enum.file);
    }
  }
  return found;
}

/** Returns a copy of a file without custom options, and with the given imports. */
function reduced(file: FileDescriptorProto, dependency: string[]): FileDescriptorProto {
  const bytes = toBinary(FileDescriptorProtoSchema, file);
  const plain = fromBinary(FileDescriptorProtoSchema, bytes, { readUnknownFields: false });
  return Object.assign(plain, {
    dependency,
    publicDependency: [],
    weakDependency: [],
    optionDependency: [],
    extension: plain.extension.filter(({ extendee }) => !OPTIONS.test(extendee)),
  });
}
