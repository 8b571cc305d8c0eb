/**
 * Templates that are filled with values of a call, such as `openai/{$.tenant}` or
 * `{header.x-user}`.
 */

import { sha256 } from "../encoding/sha256.ts";
import { findScopeNameProblem } from "../ids/scope-name.ts";
import type { Header } from "../journal/journal-entry.ts";
import { type LabelledInputPath, parseValuePath } from "../json/about-fields.ts";
import {
  type ContractPath,
  canonicalProtoJsonValue,
  isImplicitDefault,
} from "../json/contract-path.ts";
import { findJsonValue, type JsonPath, NOT_JSON, parseScalar } from "../json/json-scan.ts";

/** A reference to a value of a call. `text` is the reference as written between the braces. */
export type TemplateField = { readonly text: string } & (
  | { readonly kind: "key" | "scope" }
  | { readonly kind: "header"; readonly name: string }
  | {
      readonly kind: "path";
      readonly path: LabelledInputPath["path"];
      readonly contract?: ContractPath | undefined;
    }
);

export type CallTemplate = readonly (string | TemplateField)[];

/** The parsed value, or a message that says what is wrong with the text. */
export type ParseResult<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly problem: string };

/** The parts of a call that templates can read, before encryption. */
export interface TemplateInput {
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly headers: readonly Header[];
  readonly payload: Uint8Array;
  /**
   * The caller's own JSON, if Stet has built `payload` from a contract's message and so has filled
   * in the defaults. It is empty if the message was binary.
   */
  readonly sentJson?: Uint8Array | undefined;
}

/**
 * Says when `0`, `false` or an enum's first value counts as a value, in a contract's field that has
 * no presence. With `if-sent`, the caller's JSON has to spell it out.
 */
export type DefaultCounts = "never" | "if-sent" | "always";

/**
 * The reason why a template's field has no value for a call. The message never quotes the call's
 * contents.
 */
export interface UnreadableField {
  readonly problem: string;
}

const TEMPLATE_LENGTH_MAX = 500;
const HASH_BYTES = 16;
const HASH = /^[0-9a-f]{32}$/;
const HEADER_FIELD = /^header\.([\w!#$%&'*+.^`|~-]+)$/;
const encoder = new TextEncoder();

export function compileTemplate(text: string): ParseResult<CallTemplate> {
  if (text.length > TEMPLATE_LENGTH_MAX) {
    return { ok: false, problem: `it is longer than ${TEMPLATE_LENGTH_MAX} characters` };
  }
  const parts: (string | TemplateField)[] = [];
  // The pieces at odd indexes were between braces.
  for (const [index, piece] of text.split(/\{([^{}]*)\}/).entries()) {
    const part = index % 2 === 0 ? piece : parseField(piece.trim());
    if (part === undefined) {
      const problem = `{${piece}} is no field: write {key}, {scope}, {header.name} or {$.order.id}`;
      return { ok: false, problem };
    }
    if (typeof part === "string" && /[{}]/.test(part)) {
      return { ok: false, problem: "its braces do not match" };
    }
    if (part !== "") parts.push(part);
  }
  return { ok: true, value: parts };
}

function parseField(text: string): TemplateField | undefined {
  if (text === "key" || text === "scope") return { kind: text, text };
  if (text.startsWith("header.")) {
    const name = HEADER_FIELD.exec(text)?.[1]?.toLowerCase();
    return name === undefined ? undefined : { kind: "header", name, text };
  }
  const path = parseValuePath(text);
  return path && { kind: "path", path, text };
}

/**
 * Reads the value of a template's field from a call: a string as it is, and any other value as
 * JSON. `null` counts as missing, and so does an empty string unless it is the key.
 */
export function readTemplateField(
  field: TemplateField,
  call: TemplateInput,
  defaultCounts: DefaultCounts,
): string | UnreadableField {
  const value = readValue(field, call, defaultCounts);
  // Treat an empty string as missing, since Go, Java and protobuf write one for an unset field.
  const isUnset = value === "" && field.kind !== "key";
  if (typeof value === "string" && !isUnset) return value;
  return { problem: `{${field.text}} ${typeof value === "string" ? "is empty" : value.problem}` };
}

function readValue(
  field: TemplateField,
  call: TemplateInput,
  defaultCounts: DefaultCounts,
): string | UnreadableField {
  const unreadable = (problem: string) => ({ problem });
  if (field.kind === "header") {
    const value = findHeaderValue(call.headers, field.name);
    return value ?? unreadable("is missing, or is a header that handlers do not get");
  }
  if (field.kind === "scope") {
    return (
      call.scope ?? unreadable("is missing: the call has no scope ({$.scope} reads the input)")
    );
  }
  if (field.kind !== "path") return call.key ?? unreadable("is missing");
  const steps = field.contract?.steps ?? field.path;
  const text = findJsonValue(call.payload, steps);
  if (text === undefined) return unreadable("is missing");
  const value = text === NOT_JSON ? text : parseScalar(text);
  if (text === NOT_JSON || value === NOT_JSON)
    return unreadable("is in a payload that is not JSON");
  // Keep the original JSON text unless the parsed value is exact. Parsing rounds large numbers,
  // which could make two different ids equal.
  const isExact = typeof value === "number" ? Number.isSafeInteger(value) : value !== undefined;
  const written = isExact ? String(value) : text;
  const declared = field.contract?.field;
  if (declared === undefined || written === "") return written;
  const canonical = canonicalProtoJsonValue(declared, written);
  if (canonical === "" || !isImplicitDefault(declared, canonical)) return canonical;
  if (defaultCounts === "always" || (defaultCounts === "if-sent" && isSent(call, steps)))
    return canonical;
  return unreadable(describeUnset(canonical, defaultCounts));
}

/** Returns whether the caller wrote the value that the payload has at a path. */
function isSent({ sentJson }: TemplateInput, steps: JsonPath): boolean {
  return sentJson === undefined || typeof findJsonValue(sentJson, steps) === "string";
}

function describeUnset(defaultValue: string, defaultCounts: DefaultCounts): string {
  const orSent = defaultCounts === "if-sent" ? ", or the caller's JSON spells it out" : "";
  const condition = `the contract makes the field optional${orSent}`;
  return `is not set (${defaultValue} counts only if ${condition})`;
}

/**
 * Finds a header, ignoring case, since handlers and brokers use any case. `name` must be in lower
 * case.
 */
export function findHeaderValue(headers: readonly Header[], name: string): string | undefined {
  for (const header of headers) {
    if (header[0].length === name.length && header[0].toLowerCase() === name) return header[1];
  }
  return undefined;
}

/** Returns the text if it is a valid component of a limit's path, and its hash otherwise. */
export function asLimitComponent(text: string): string {
  return findScopeNameProblem(text) === undefined ? text : shortHexHashOf(text);
}

/**
 * Like `asLimitComponent`, for a value that a user may have chosen. One that looks like a hash is
 * hashed too, so that it does not count as the value whose hash it is.
 */
export function valueAsLimitComponent(text: string): string {
  return HASH.test(text) ? shortHexHashOf(text) : asLimitComponent(text);
}

/** Hashes a text to 32 hexadecimal digits. */
export function shortHexHashOf(text: string): string {
  const digest = sha256(encoder.encode(text)).subarray(0, HASH_BYTES);
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}
