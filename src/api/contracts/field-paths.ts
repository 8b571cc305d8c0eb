/**
 * Resolves the field paths of flow-control templates, such as `order.id`, against the protobuf
 * messages of a contract.
 */
import { type DescEnum, type DescField, type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { protoCamelCase } from "@bufbuild/protobuf/reflect";
import { FeatureSet_FieldPresence, isWrapperDesc } from "@bufbuild/protobuf/wkt";
import { shortenText } from "#core/model/encoding/shorten-text";
import type { LabelledInputPath } from "#core/model/index";
import type { ContractField, ContractPath } from "#core/model/json/contract-path";
import { suggestKey } from "#platform/config/suggestion";

/** Matches the protobuf types whose JSON form can have any fields. */
const ANYTHING = /^google\.protobuf\.(?:Any|Struct|Value|ListValue)$/;
/** Matches the protobuf message types whose JSON form is a string. */
const TEXTS = /^google\.protobuf\.(?:Timestamp|Duration|FieldMask)$/;
const NAMED_FIELDS_MAX = 12;
const STEP_LENGTH_MAX = 60;

/** The type of the value that a path has reached. */
interface Position {
  readonly message?: DescMessage | undefined;
  readonly enum?: DescEnum | undefined;
  readonly scalar?: ScalarType | undefined;
  /** Set if the value is a list or a map. The other fields then describe its elements. */
  readonly container?: "list" | "map" | undefined;
  readonly hasPresence: boolean;
}

/**
 * Resolves a field path such as `order.id` against a protobuf message type. If the message lacks a
 * field, the rest of the path stays as written, since JSON callers may send additional fields.
 */
export function resolveContractFieldPath(
  root: DescMessage,
  path: LabelledInputPath["path"],
): ContractPath {
  const steps: ContractPath["steps"][number][] = [...path];
  // If the request message is itself a wrapper such as `StringValue`, its value is always present:
  // only a wrapper in a field can be unset.
  let at: Position = { message: root, hasPresence: !isWrapperDesc(root) };
  for (const [depth, step] of path.entries()) {
    const { container, message } = at;
    if (container !== undefined) {
      if ((container === "list") !== (typeof step === "number")) {
        const form = container === "list" ? "an index such as [0]" : 'a key such as ["name"]';
        return { steps, problem: `${quote(path[depth - 1])} is a ${container}. Write ${form}` };
      }
      at = { ...at, container: undefined, hasPresence: true };
      continue;
    }
    if (allowsAnything(at) || isExtension(message, step)) return { steps };
    if (message === undefined || describe(at).type !== "message") {
      const name = depth === 0 ? root.typeName : quote(path[depth - 1]);
      return { steps, problem: `${name} is a single value. End the path there` };
    }
    const field = fieldNamed(message, step);
    if (field === undefined) return { steps, problem: describeMissing(message, step) };
    const spellings = new Set(SPELLINGS.map((spell) => spell(field)));
    steps[depth] = [...spellings].filter((name) => fieldNamed(message, name) === field);
    at = positionOf(field);
  }
  return allowsAnything(at) ? { steps } : { steps, field: describe(at) };
}

/**
 * The accepted spellings of a field's name, in order of precedence. The JSON name comes first,
 * because handlers receive that spelling.
 */
const SPELLINGS: readonly ((field: DescField) => string)[] = [
  ({ jsonName }) => jsonName,
  ({ name }) => name,
  ({ name }) => protoCamelCase(name),
];

function fieldNamed({ fields }: DescMessage, name: string | number): DescField | undefined {
  return SPELLINGS.map((spell) => fields.find((field) => spell(field) === name)).find(Boolean);
}

function positionOf(field: DescField): Position {
  const { fieldKind, message, scalar, presence } = field;
  const container = fieldKind === "list" || fieldKind === "map" ? fieldKind : undefined;
  const hasPresence = presence !== FeatureSet_FieldPresence.IMPLICIT;
  return { message, enum: field.enum, scalar, container, hasPresence };
}

function allowsAnything({ message, container }: Position): boolean {
  return container === undefined && message !== undefined && ANYTHING.test(message.typeName);
}

/**
 * True if a path step names a protobuf extension of the message, which JSON writes in brackets:
 * `"[acme.shelf]"`.
 */
function isExtension(message: DescMessage | undefined, step: string | number): boolean {
  return String(step).startsWith("[") && (message?.proto.extensionRange.length ?? 0) > 0;
}

function describe({ container, message, enum: choices, scalar, hasPresence }: Position) {
  const field = (type: ContractField["type"], defaultValue = ""): ContractField => {
    return { type, hasPresence, defaultValue };
  };
  if (container !== undefined) return field(container);
  if (choices !== undefined) {
    const names = namesOf(choices);
    return { ...field("enum", names.get("0")), names };
  }
  if (message !== undefined && !isWrapperDesc(message)) {
    return field(TEXTS.test(message.typeName) ? "text" : "message");
  }
  const type = message?.fields[0].scalar ?? scalar;
  if (type === ScalarType.STRING || type === ScalarType.BYTES) return field("text");
  return type === ScalarType.BOOL ? field("bool", "false") : field("number", "0");
}

function namesOf({ values, value }: DescEnum): ReadonlyMap<string, string> {
  return new Map(
    values.flatMap(({ name, number }) => {
      const printed = value[number]?.name ?? name;
      return [[name, printed] as const, [String(number), printed] as const];
    }),
  );
}

function describeMissing({ typeName, fields }: DescMessage, step: string | number): string {
  if (typeof step === "number") return `${typeName} is no list. Name one of its fields`;
  const names = fields.map(({ name }) => name);
  const missing = `${typeName} has no field ${quote(step)}`;
  const near = suggestKey(step.slice(0, STEP_LENGTH_MAX), names);
  if (near !== undefined) return `${missing}. The nearest is ${near}`;
  const some = names.slice(0, NAMED_FIELDS_MAX).join(", ");
  const more = names.length > NAMED_FIELDS_MAX ? ", …" : "";
  return `${missing}. Add it to the message${some && `, or name one of ${some}${more}`}`;
}

function quote(step: string | number | undefined): string {
  return typeof step === "string" ? `"${shortenText(step, STEP_LENGTH_MAX)}"` : `[${step}]`;
}
