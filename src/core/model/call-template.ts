/** Texts with values of a call in them: `openai/{$.tenant}`, `{key}`, `{header.x-user}`. */
import { splitList, splitObject } from "#base/json-text";
import { type AboutPath, parseValuePath } from "./about-fields.ts";
import type { Header } from "./journal-entry.ts";
import { findValueProblem } from "./scope-name.ts";
import { sha256 } from "./sha256.ts";

/** A value of a call, and how it was written between the braces. */
export type TemplateField = { readonly text: string } & (
  | { readonly kind: "key" }
  | { readonly kind: "header"; readonly name: string }
  | { readonly kind: "path"; readonly path: AboutPath["path"] }
);

export type Template = readonly (string | TemplateField)[];

/** What was read, or what is wrong with the text. */
export type Parsed<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly problem: string };

/** What templates read of a call, before it is encrypted. */
export interface CallFacts {
  readonly key: string | undefined;
  readonly headers: readonly Header[];
  readonly payload: Uint8Array;
}

const TEMPLATE_LENGTH_MAX = 500;
/** Stands for a value that the call does not have. */
const MISSING = "_";
const HASH_BYTES = 16;
const HEADER_FIELD = /^header\.([\w!#$%&'*+.^`|~-]+)$/;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function compileTemplate(text: string): Parsed<Template> {
  if (text.length > TEMPLATE_LENGTH_MAX) {
    return { ok: false, problem: `it is longer than ${TEMPLATE_LENGTH_MAX} characters` };
  }
  const parts: (string | TemplateField)[] = [];
  // The pieces at odd places stood between braces.
  for (const [place, piece] of text.split(/\{([^{}]*)\}/).entries()) {
    const part = place % 2 === 0 ? piece : readField(piece.trim());
    if (part === undefined) {
      const problem = `{${piece}} is no field: write {key}, {header.name} or {$.order.id}`;
      return { ok: false, problem };
    }
    if (typeof part === "string" && /[{}]/.test(part)) {
      return { ok: false, problem: "its braces do not match" };
    }
    if (part !== "") parts.push(part);
  }
  return { ok: true, value: parts };
}

function readField(text: string): TemplateField | undefined {
  if (text === "key") return { kind: "key", text };
  if (text.startsWith("header.")) {
    const name = HEADER_FIELD.exec(text)?.[1]?.toLowerCase();
    return name === undefined ? undefined : { kind: "header", name, text };
  }
  const path = parseValuePath(text);
  return path && { kind: "path", path, text };
}

/** The values of one call. It parses the payload once, and only if a field asks for it. */
export class CallValues {
  readonly #call: CallFacts;
  #json: { readonly text: string; readonly value: unknown } | undefined;

  constructor(call: CallFacts) {
    this.#call = call;
  }

  /** A string as it is, and other values as JSON; undefined if it is missing or null. */
  read(field: TemplateField): string | undefined {
    if (field.kind === "key") return this.#call.key;
    if (field.kind === "header") return findHeaderValue(this.#call.headers, field.name);
    this.#json ??= parse(this.#call.payload);
    const value = field.path.reduce(stepInto, this.#json.value);
    if (value === undefined || value === null) return undefined;
    if (typeof value === "string") return value;
    if (typeof value === "boolean" || Number.isSafeInteger(value)) return String(value);
    // Parsing rounds long numbers, which would make two ids one.
    return field.path.reduce(stepIntoText, this.#json.text.trim());
  }

  /** The template with its fields filled in; those that are missing become `_`. */
  fill(template: Template): string {
    let text = "";
    for (const part of template) {
      text += typeof part === "string" ? part : (this.read(part) ?? MISSING);
    }
    return text;
  }
}

/** Handlers and brokers write names of headers as they like; `name` is in lower case. */
export function findHeaderValue(headers: readonly Header[], name: string): string | undefined {
  for (const header of headers) {
    if (header[0].length === name.length && header[0].toLowerCase() === name) return header[1];
  }
  return undefined;
}

/** The text if it can be a component of the path of a limit, or else its hash. */
export function asComponent(text: string): string {
  return findValueProblem(text) === undefined ? text : hashOfText(text);
}

/** 32 hexadecimal digits. */
export function hashOfText(text: string): string {
  const digest = sha256(encoder.encode(text)).subarray(0, HASH_BYTES);
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

function parse(payload: Uint8Array): { readonly text: string; readonly value: unknown } {
  const text = decoder.decode(payload);
  try {
    return { text, value: JSON.parse(text) };
  } catch {
    return { text, value: undefined };
  }
}

function stepInto(outer: unknown, step: string | number): unknown {
  if (typeof outer !== "object" || outer === null) return undefined;
  if (Array.isArray(outer) !== (typeof step === "number")) return undefined;
  return Object.hasOwn(outer, step) ? (outer as Record<string, unknown>)[step] : undefined;
}

function stepIntoText(outer: string, step: string | number): string {
  if (typeof step === "number") return splitList(outer)[step] ?? "";
  return new Map(splitObject(outer)).get(step) ?? "";
}
