/**
 * Lets field masks name every field. In JSON, a mask is one string of camel-case names. A name such
 * as `address_line_1` cannot be recovered from that form, so the protobuf library refuses it. This
 * module therefore presents masks to the library as ordinary messages with a list of paths.
 */
import { clone, type FileRegistry, type JsonValue } from "@bufbuild/protobuf";
import { nestedTypes, protoCamelCase, protoSnakeCase } from "@bufbuild/protobuf/reflect";
import {
  type DescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorSet,
  FileDescriptorSetSchema,
} from "@bufbuild/protobuf/wkt";

const PACKAGE = "google.protobuf";
const MASK_NAME = "FieldMask";
const MASK_TYPE = `${PACKAGE}.${MASK_NAME}`;
const PATHS_NAME = "FieldMaskPaths";
/** The type name that replaces `google.protobuf.FieldMask`. */
export const PLAIN_FIELD_MASK_TYPE = `${PACKAGE}.${PATHS_NAME}`;

/**
 * Returns a copy of the set in which field masks are ordinary messages, or undefined if it has no
 * masks.
 */
export function withPlainFieldMasks(set: FileDescriptorSet): FileDescriptorSet | undefined {
  const changed = clone(FileDescriptorSetSchema, set);
  // Find the `FieldMask` type by its package, not its file, since not every tool preserves file
  // names.
  const types = changed.file.flatMap((each) => (each.package === PACKAGE ? each.messageType : []));
  const mask = types.find(({ name }) => name === MASK_NAME);
  if (mask === undefined) return undefined;
  mask.name = PATHS_NAME;
  const rename = (name: string): string =>
    name === `.${MASK_TYPE}` ? `.${PLAIN_FIELD_MASK_TYPE}` : name;
  const changeFields = (fields: readonly FieldDescriptorProto[]): void => {
    for (const field of fields) field.typeName = rename(field.typeName);
  };
  const changeMessage = ({ field, extension, nestedType }: DescriptorProto): void => {
    changeFields([...field, ...extension]);
    nestedType.forEach(changeMessage);
  };
  for (const { messageType, extension, service } of changed.file) {
    messageType.forEach(changeMessage);
    changeFields(extension);
    for (const method of service.flatMap((each) => each.method)) {
      method.inputType = rename(method.inputType);
      method.outputType = rename(method.outputType);
    }
  }
  return changed;
}

/** Converts field masks between their JSON string and a list of paths. */
export class FieldMaskConverter {
  /**
   * Maps JSON names to field names, for the fields whose name cannot be recovered from camel case,
   * such as `address_line_1`.
   */
  readonly #odd = new Map<string, string>();

  constructor({ files }: FileRegistry) {
    const types = [...files].flatMap((file) => [...nestedTypes(file)]);
    const fields = types.flatMap((type) => (type.kind === "message" ? type.fields : []));
    for (const { name } of fields) this.#odd.set(protoCamelCase(name), name);
    // Drop the entry if some field's name converts back from camel case correctly. That field then
    // wins over others with the same JSON name.
    for (const { name } of fields) {
      if (protoSnakeCase(protoCamelCase(name)) === name) this.#odd.delete(protoCamelCase(name));
    }
  }

  /**
   * Converts a field mask from a list of paths to its comma-separated JSON string.
   *
   * @param json `{ "paths": [ … ] }`
   */
  toText(json: JsonValue): JsonValue {
    const { paths = [] } = json as { readonly paths?: readonly string[] };
    return paths.map((path) => mapNames(path, (name) => this.#toJson(name))).join(",");
  }

  /**
   * Converts a field mask from its comma-separated JSON string to a list of paths. Null stays null.
   * @throws Error if `json` is neither a string nor null
   */
  fromText(json: JsonValue): JsonValue {
    if (json === null) return null;
    if (typeof json !== "string") throw new Error(`${MASK_TYPE} is text such as "name,owner.id"`);
    const paths = json === "" ? [] : json.split(",");
    return { paths: paths.map((path) => mapNames(path, (name) => this.#fromJson(name))) };
  }

  /** Converts a name to camel case, unless the conversion could not be reversed. */
  #toJson(name: string): string {
    const json = protoCamelCase(name);
    return this.#fromJson(json) === name ? json : name;
  }

  #fromJson(name: string): string {
    return name.includes("_") ? name : (this.#odd.get(name) ?? protoSnakeCase(name));
  }
}

function mapNames(path: string, change: (name: string) => string): string {
  return path.split(".").map(change).join(".");
}
