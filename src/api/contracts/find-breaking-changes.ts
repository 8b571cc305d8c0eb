/**
 * Finds the changes in a new contract that would break clients and handlers of the previous
 * contract.
 */

import {
  type DescEnum,
  type DescField,
  type DescMessage,
  type DescMethod,
  type DescService,
  ScalarType,
} from "@bufbuild/protobuf";

/** The `presence` value of a proto2 `required` field (`LEGACY_REQUIRED`). */
const REQUIRED: DescField["presence"] = 3;

/** A protobuf service, and the key field of each of its methods. */
export interface ServiceWithKeyFields {
  readonly service: DescService;
  readonly keys: Readonly<Record<string, string>>;
}

/**
 * Compares two contracts by their wire format and by the JSON that handlers see. New methods,
 * optional fields and enum values are compatible. So are renamed messages, since clients do not
 * send message names. The `google.protobuf` types are an exception: their name decides their JSON.
 */
export function findBreakingChanges(
  before: ServiceWithKeyFields,
  after: ServiceWithKeyFields,
): readonly string[] {
  const problems: string[] = [];
  if (before.service.typeName !== after.service.typeName) {
    problems.push(`${before.service.typeName} is ${after.service.typeName}: no client finds it`);
  }
  const messages = new MessageComparison(problems);
  for (const method of before.service.methods) {
    const next = after.service.methods.find(({ name }) => name === method.name);
    if (next === undefined) {
      problems.push(`the method ${method.name} is gone`);
      continue;
    }
    compareMethods(method, next, problems);
    const [key, nextKey] = [before.keys[method.name], after.keys[method.name]];
    if (key !== undefined && key !== nextKey) {
      const now = nextKey === undefined ? "has none" : `has it in '${nextKey}'`;
      problems.push(`the method ${method.name} had its key in the field '${key}', and ${now}`);
    }
    messages.compare(method.input, next.input);
    messages.compare(method.output, next.output);
  }
  return problems;
}

function compareMethods(before: DescMethod, after: DescMethod, problems: string[]): void {
  if (before.methodKind === after.methodKind) return;
  const kinds = [before, after].map(({ methodKind }) => methodKind.replaceAll("_", " "));
  problems.push(`the method ${before.name} was ${kinds[0]}, and is ${kinds[1]}`);
}

/** Compares messages recursively, each pair only once. */
class MessageComparison {
  readonly #problems: string[];
  readonly #compared = new Set<string>();

  constructor(problems: string[]) {
    this.#problems = problems;
  }

  compare(before: DescMessage, after: DescMessage): void {
    const pair = `${before.typeName} ${after.typeName}`;
    if (this.#compared.has(pair)) return;
    this.#compared.add(pair);
    // Protobuf's well-known types have special JSON forms, so their names matter.
    const isWellKnown = [before, after].some(({ typeName }) =>
      typeName.startsWith("google.protobuf."),
    );
    if (isWellKnown && before.typeName !== after.typeName) {
      this.#problems.push(`${before.typeName} is ${after.typeName}`);
      return;
    }
    for (const field of before.fields) this.#compareField(field, after);
    for (const field of after.fields) {
      const isNew = !before.fields.some(({ number }) => number === field.number);
      if (isNew && field.presence === REQUIRED) {
        this.#problems.push(`${nameOf(field)} is new and required`);
      }
    }
  }

  #compareField(field: DescField, after: DescMessage): void {
    const next = after.fields.find(({ number }) => number === field.number);
    const name = nameOf(field);
    const renumbered = after.fields.find((other) => other.name === field.name);
    if (next?.name !== field.name && renumbered !== undefined) {
      const change = `number ${field.number}, and has ${renumbered.number}`;
      this.#problems.push(`${name} had the ${change}`);
      return;
    }
    if (next === undefined) {
      this.#problems.push(`${name} is gone`);
      return;
    }
    this.#expectSame(name, "JSON name", field.jsonName, next.jsonName);
    this.#expectSame(name, "type", typeOf(field), typeOf(next));
    this.#expectSame(name, "cardinality", cardinalityOf(field), cardinalityOf(next));
    this.#expectSame(name, "oneof", field.oneof?.name ?? "none", next.oneof?.name ?? "none");
    if (field.message !== undefined && next.message !== undefined) {
      this.compare(field.message, next.message);
    }
    if (field.enum !== undefined && next.enum !== undefined)
      this.#compareEnum(field.enum, next.enum);
  }

  #expectSame(name: string, what: string, before: string, after: string): void {
    if (before !== after)
      this.#problems.push(`${name} had the ${what} ${before}, and has ${after}`);
  }

  #compareEnum(before: DescEnum, after: DescEnum): void {
    const pair = `${before.typeName} ${after.typeName}`;
    if (this.#compared.has(pair)) return;
    this.#compared.add(pair);
    for (const { name, number } of before.values) {
      const next = after.values.find((value) => value.name === name);
      const value = `the value ${name} of ${before.typeName}`;
      if (next === undefined) this.#problems.push(`${value} is gone`);
      else if (next.number !== number) {
        this.#problems.push(`${value} had the number ${number}, and has ${next.number}`);
      }
    }
  }
}

function nameOf(field: DescField): string {
  return `the field ${field.parent.typeName}.${field.name}`;
}

/**
 * Returns a field's type as it affects the wire format and JSON. Names of messages and enums affect
 * neither.
 */
function typeOf(field: DescField): string {
  const { scalar, message, enum: enumeration } = field;
  const key = field.fieldKind === "map" ? `${ScalarType[field.mapKey].toLowerCase()} to ` : "";
  if (message !== undefined) return `${key}message`;
  return `${key}${enumeration === undefined ? ScalarType[scalar ?? 0]?.toLowerCase() : "enum"}`;
}

function cardinalityOf(field: DescField): string {
  if (field.fieldKind === "list") return "repeated";
  if (field.fieldKind === "map") return "map";
  return field.presence === REQUIRED ? "required" : "singular";
}
