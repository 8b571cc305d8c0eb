import {
  type DescExtension,
  type DescField,
  type DescMessage,
  type JsonValue,
  type Registry,
  ScalarType,
} from "@bufbuild/protobuf";
import { hasCustomJsonRepresentation } from "@bufbuild/protobuf/wkt";
import { PLAIN_FIELD_MASK_TYPE } from "./plain-masks.ts";

/** Transformations that `transformMessageJson` applies to the values in a message's JSON. */
export interface JsonTransform {
  /**
   * Transforms one primitive JSON value.
   *
   * @param scalar the value's protobuf type, or undefined inside a `Struct`, `Value` or `ListValue`
   */
  value(json: JsonValue, scalar: ScalarType | undefined): JsonValue;
  mask(json: JsonValue): JsonValue;
}

/**
 * Transforms a message's JSON in place, guided by its type. JSON that does not fit the type is left
 * for the protobuf library to refuse.
 */
export function transformMessageJson(
  type: DescMessage,
  json: JsonValue,
  { change, types }: { readonly change: JsonTransform; readonly types: Registry },
): JsonValue {
  const walkAnything = (value: JsonValue): JsonValue => {
    if (Array.isArray(value)) return value.map(walkAnything);
    return isObject(value) ? changeMembers(value, walkAnything) : change.value(value, undefined);
  };

  const walkMessage = (message: DescMessage, value: JsonValue): JsonValue => {
    const { typeName, fields } = message;
    if (typeName === PLAIN_FIELD_MASK_TYPE) return change.mask(value);
    if (!hasCustomJsonRepresentation(message)) return walkFields(message, value);
    if (typeName === "google.protobuf.Any") return walkAny(value);
    if (/^google\.protobuf\.(Struct|Value|ListValue)$/.test(typeName)) return walkAnything(value);
    return typeName.endsWith("Value") ? change.value(value, fields[0]?.scalar) : value;
  };

  const walkAny = (value: JsonValue): JsonValue => {
    const url = isObject(value) ? value["@type"] : undefined;
    const inner = typeof url === "string" ? types.getMessage(url.replace(/^.*\//, "")) : undefined;
    if (inner === undefined) return value;
    if (!hasCustomJsonRepresentation(inner)) return walkFields(inner, value);
    return changeMembers(value as JsonObject, (member, name) => {
      return name === "value" ? walkMessage(inner, member) : member;
    });
  };

  const walkFields = (message: DescMessage, value: JsonValue): JsonValue => {
    if (!isObject(value)) return change.value(value, undefined);
    const fields = fieldsOf(message);
    return changeMembers(value, (member, name) => {
      const field = fields.get(name) ?? types.getExtension(name.replace(/^\[(.*)\]$/, "$1"));
      return field === undefined ? member : walkField(field, member);
    });
  };

  const walkField = (field: DescField | DescExtension, value: JsonValue): JsonValue => {
    const { message, scalar = ScalarType.INT32 } = field;
    const walkOne = (item: JsonValue): JsonValue => {
      return message === undefined ? change.value(item, scalar) : walkMessage(message, item);
    };
    if (field.fieldKind === "list" && Array.isArray(value)) return value.map(walkOne);
    return field.fieldKind === "map" && isObject(value)
      ? changeMembers(value, walkOne)
      : walkOne(value);
  };

  return walkMessage(type, json);
}

const plainTypes = new WeakMap<DescMessage, boolean>();

/**
 * Returns whether the library's JSON form is correct for a message type as it is, so that
 * `transformMessageJson` can be skipped.
 */
export function needsNoJsonTransform(type: DescMessage): boolean {
  const known = plainTypes.get(type);
  if (known !== undefined) return known;
  const reached = new Set([type]);
  for (const { fields } of reached) {
    for (const { message } of fields) if (message !== undefined) reached.add(message);
  }
  const isEachPlain = [...reached].every(({ typeName, fields, proto }) => {
    const isFixed = proto.extensionRange.length === 0 && !CHANGED_TYPES.has(typeName);
    return isFixed && !fields.some(({ scalar }) => scalar !== undefined && FRACTIONS.has(scalar));
  });
  plainTypes.set(type, isEachPlain);
  return isEachPlain;
}

const FRACTIONS: ReadonlySet<ScalarType> = new Set([ScalarType.FLOAT, ScalarType.DOUBLE]);
/**
 * The protobuf types whose JSON `transformMessageJson` must change. `Struct` and `ListValue` need
 * no entry, since they contain `Value`.
 */
const CHANGED_TYPES: ReadonlySet<string> = new Set([
  "google.protobuf.Any",
  "google.protobuf.Value",
  PLAIN_FIELD_MASK_TYPE,
]);

type JsonObject = { [name: string]: JsonValue };

function isObject(value: JsonValue): value is JsonObject {
  return value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

function changeMembers(
  object: JsonObject,
  change: (member: JsonValue, name: string) => JsonValue,
): JsonValue {
  for (const [name, member] of Object.entries(object)) object[name] = change(member, name);
  return object;
}

const knownFields = new WeakMap<DescMessage, ReadonlyMap<string, DescField>>();

/** Returns the fields of a message by both their proto name and their JSON name. */
function fieldsOf(message: DescMessage): ReadonlyMap<string, DescField> {
  let fields = knownFields.get(message);
  if (fields === undefined) {
    const named = message.fields.flatMap((field) => [
      [field.name, field] as const,
      [field.jsonName, field] as const,
    ]);
    fields = new Map(named);
    knownFields.set(message, fields);
  }
  return fields;
}
