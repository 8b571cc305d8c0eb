import { decodeText } from "#base/decode-text";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import { findJsonExcess } from "#platform/listener/json-excess";
import { invalidArgument } from "#runtime/submit/ingress-error";
import type { EndUser } from "#security/auth/end-user";
import { type ResultTarget, resultTargetOf, resultTargetOfId } from "./attach.ts";

/**
 * Reads the JSON body that names an invocation for lookup, attach, output and status. Unknown
 * fields are ignored.
 * @throws IngressError 400 for anything that is not such a body
 */
export function parseResultTargetBody(body: Uint8Array, endUser?: EndUser): ResultTarget {
  const fields = new Fields(parseJson(body));
  const target = fields.text("target");
  switch (target) {
    case "invocation":
      return resultTargetOfId(fields.text("invocationId"));
    case "workflow": {
      const workflow = fields.text("workflowName");
      const key = fields.text("workflowKey");
      return resultTargetOf({ kind: "workflow", workflow, key, scope: scopeOf(fields) });
    }
    case "idempotentInvocation":
      return resultTargetOf(
        {
          kind: "idempotent-request",
          service: fields.text("service"),
          key: fields.optionalText("key"),
          handler: fields.text("handler"),
          idempotencyKey: fields.text("idempotencyKey"),
          scope: scopeOf(fields),
        },
        endUser,
      );
    default:
      throw fields.refuse(
        `unknown variant \`${target}\`, ` +
          "expected one of `workflow`, `idempotentInvocation`, `invocation`",
      );
  }
}

function scopeOf(fields: Fields): string | undefined {
  const scope = fields.optionalText("scope");
  const reason = scope === undefined ? undefined : findScopeNameProblem(scope);
  if (reason !== undefined) throw invalidArgument(`bad scope value: ${reason}`);
  return scope;
}

function parseJson(body: Uint8Array): unknown {
  try {
    const text = decodeText(body);
    if (findJsonExcess(text, VALUES_MAX) === undefined) return JSON.parse(text);
    throw new SyntaxError("too many values, or nested too deeply");
  } catch (error) {
    throw invalid(body.length === 0 ? EMPTY_JSON : (error as Error).message);
  }
}

/** A valid body has a handful, and anyone may send this request. */
const VALUES_MAX = 10_000;
const EMPTY_JSON = "EOF while parsing a value at line 1 column 0";

function invalid(reason: string): Error {
  return invalidArgument(`invalid request body: ${reason}`);
}

/** Reads the string fields of a JSON object. */
class Fields {
  readonly #object: Readonly<Record<string, unknown>>;

  constructor(value: unknown) {
    if (value === null || typeof value !== "object") {
      const found = describe(value);
      throw invalid(
        `invalid type: ${found}, expected internally tagged enum InvocationTargetRequest`,
      );
    }
    this.#object = value as Readonly<Record<string, unknown>>;
  }

  text(name: string): string {
    const value = this.#get(name);
    if (typeof value === "string") return value;
    if (value === undefined) throw this.refuse(`missing field \`${name}\``);
    throw this.refuse(`invalid type: ${describe(value)}, expected a string`);
  }

  optionalText(name: string): string | undefined {
    const value = this.#get(name);
    return value === undefined || value === null ? undefined : this.text(name);
  }

  refuse(reason: string): Error {
    return invalid(reason);
  }

  #get(name: string): unknown {
    return Object.hasOwn(this.#object, name) ? this.#object[name] : undefined;
  }
}

function describe(value: unknown): string {
  if (value === null) return "null";
  if (Array.isArray(value)) return "sequence";
  switch (typeof value) {
    case "number":
      return Number.isInteger(value) ? `integer \`${value}\`` : `floating point \`${value}\``;
    case "boolean":
      return `boolean \`${value}\``;
    case "string":
      return `string ${JSON.stringify(value)}`;
    default:
      return "map";
  }
}
