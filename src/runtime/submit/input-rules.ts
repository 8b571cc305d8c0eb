import { assertNever } from "#base/assert";
import type { InputRule } from "#runtime/schema/index";
import { badHeader, IngressError } from "./ingress-error.ts";

const NOT_VISIBLE_ASCII = /[^\t\x20-\x7e]/;

export interface HandlerInput {
  readonly contentType: string | undefined;
  readonly bodyIsEmpty: boolean;
}

/**
 * Checks the input against a handler's input rules, of which one must pass.
 *
 * @throws IngressError with the error message of the last rule
 */
export function validateInput(rules: readonly InputRule[], input: HandlerInput): void {
  const { contentType } = input;
  if (contentType !== undefined && NOT_VISIBLE_ASCII.test(contentType)) {
    throw badHeader("content-type");
  }
  let complaint: string | undefined;
  // Go backwards: the last rule usually passes, which saves building messages for the other rules.
  for (let i = rules.length - 1; i >= 0; i--) {
    const found = complaintOf(rules[i] as InputRule, input);
    if (found === undefined) return;
    complaint ??= found;
  }
  if (complaint === undefined) return;
  throw new IngressError("INPUT_REFUSED", `input validation error: ${complaint}`);
}

function complaintOf(rule: InputRule, input: HandlerInput): string | undefined {
  const { contentType, bodyIsEmpty } = input;
  switch (rule.kind) {
    case "nothing": {
      if (bodyIsEmpty && contentType === undefined) return undefined;
      const found = contentType === undefined ? "None" : `Some(${JSON.stringify(contentType)})`;
      return `Expected body and content-type to be empty, but wasn't with content-type '${found}'`;
    }
    case "content-type":
      if (contentType === undefined) return "Empty content-type";
      if (!matchesContentType(contentType, rule.contentType)) {
        return `Content-type '${contentType}' does not match '${rule.contentType}'`;
      }
      return rule.bodyRequired && bodyIsEmpty ? "Empty body not allowed" : undefined;
    default:
      return assertNever(rule);
  }
}

/** Compares a content type with `type/subtype`, `type/*` or `*` + `/*`, without its parameters. */
export function matchesContentType(contentType: string, pattern: string): boolean {
  if (contentType === pattern || pattern === "*/*") return true;
  const parameters = contentType.indexOf(";");
  const whole = parameters < 0 ? contentType : contentType.slice(0, parameters).trim();
  const essence = whole.toLowerCase();
  const wanted = pattern.toLowerCase();
  return wanted.endsWith("/*") ? essence.startsWith(wanted.slice(0, -1)) : essence === wanted;
}
