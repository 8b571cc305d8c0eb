/** Checks that the result of a step or a job can be recorded. */

import { errorMessage } from "#base/error-message";
import { warn } from "#libraries/client/options";
import { TerminalError } from "./errors.ts";

/** JSON writes these types as `{}`. Each leaves the set with its warning. */
const emptiedTypes = new Set([
  "ArrayBuffer",
  "Blob",
  "File",
  "Map",
  "ReadableStream",
  "Response",
  "Set",
]);

/**
 * The SDK would retry a result that it cannot write without any bound, and pay for each run.
 *
 * @throws TerminalError if `encode` throws
 */
export function encodeResult(owner: string, encode: () => Uint8Array, remedy = ""): Uint8Array {
  try {
    return encode();
  } catch (error) {
    const problem = `The result of ${owner} cannot be recorded: ${errorMessage(error)}`;
    throw new TerminalError(problem + remedy);
  }
}

/** This only warns, since many steps return such a value, as from `fetch`, and never use it. */
export function warnIfEmptied(name: string, result: unknown): void {
  if (typeof result !== "object" || result === null) return;
  const type = typeWithoutJson(result);
  if (!emptiedTypes.delete(type)) return;
  warn(
    `The step "${name}" has returned the type ${type}, whose content JSON does not keep. ` +
      "Return plain data or nothing, or give the step a serde",
  );
}

function typeWithoutJson(result: object): string {
  try {
    return "toJSON" in result ? "" : Reflect.get(result, Symbol.toStringTag);
  } catch {
    // A proxy or a getter of the user's has thrown, which must not fail a step that has run.
    return "";
  }
}

export function encodeStepResult(name: string, encode: () => Uint8Array): Uint8Array {
  const remedy =
    ". The step has run, and is not retried. Return plain data, such as an id or nothing";
  return encodeResult(`the step "${name}"`, encode, remedy);
}
