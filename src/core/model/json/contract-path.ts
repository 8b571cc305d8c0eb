/** Resolves the paths in a service's templates against its protobuf contract. */
import type { LabelledInputPath } from "./about-fields.ts";
import type { JsonPath } from "./json-scan.ts";

/** The field at the end of a path. */
export interface ContractField {
  /**
   * The kind of the field's JSON value. 64-bit integers are numbers, although JSON has them as
   * strings.
   */
  readonly type: "number" | "bool" | "enum" | "text" | "list" | "map" | "message";
  /** Without presence, protobuf cannot tell the default value from a field that is not set. */
  readonly hasPresence: boolean;
  /** The default value, in the form that `canonicalProtoJsonValue` returns. */
  readonly defaultValue: string;
  /** For an enum field: maps each number and alias to the name of its enum value. */
  readonly names?: ReadonlyMap<string, string>;
}

/** The result of looking up a template's path in a protobuf message type. */
export interface ContractPath {
  /**
   * The segments of the path. A segment that names a field lists all accepted spellings of that
   * field.
   */
  readonly steps: JsonPath;
  /**
   * The field at the end of the path. Undefined if the message lacks the path, or allows any value
   * at it.
   */
  readonly field?: ContractField | undefined;
  /**
   * Set if the path is invalid: says which segment the message type lacks, and what to write
   * instead.
   */
  readonly problem?: string;
}

export type FindContractPath = (path: LabelledInputPath["path"]) => ContractPath;

/** Path lookups in the request and response message types of a handler's gRPC method. */
export interface HandlerContractLookups {
  readonly input: FindContractPath;
  readonly result: FindContractPath;
}

const NUMBER = /^-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?$/;
const EMPTY = /^(?:\[\s*\]|\{\s*\})$/;

/**
 * Normalizes a protobuf JSON value, so that different spellings, such as the enum number `2` and
 * its name, give the same text.
 *
 * @param value a string without its quotes, or any other value as JSON
 */
export function canonicalProtoJsonValue(field: ContractField, value: string): string {
  const { type, names } = field;
  if (type === "enum") return names?.get(value) ?? value;
  if (type === "list" || type === "map") return EMPTY.test(value) ? "" : value;
  if (type !== "number" || !NUMBER.test(value)) return value;
  // Normalize a number only within the safe integer range. Parsing rounds larger ones, which could
  // make two different ids equal.
  return Math.abs(Number(value)) <= Number.MAX_SAFE_INTEGER ? String(Number(value)) : value;
}

/** Returns whether a normalized value is one that protobuf cannot tell from an unset field. */
export function isImplicitDefault(field: ContractField, canonical: string): boolean {
  return !field.hasPresence && canonical === field.defaultValue;
}
