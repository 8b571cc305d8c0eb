/** Fails a step or a job whose result cannot be recorded. */
import { TerminalError } from "@restatedev/restate-sdk/fetch";
import { errorMessage } from "#base/error-message";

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

export function encodeStepResult(name: string, encode: () => Uint8Array): Uint8Array {
  const remedy =
    ". The step has run, and is not retried. Return plain data, such as an id or nothing";
  return encodeResult(`the step "${name}"`, encode, remedy);
}
