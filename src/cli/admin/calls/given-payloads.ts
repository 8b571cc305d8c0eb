/** Inputs and values that a command takes as an argument, or from a file. */
import { decodeText } from "#base/decode-text";
import type { JsonText } from "#base/json-text";
import type { HandlerReply } from "#core/api-types/registry";
import { usageError } from "../../operator/operator-error.ts";
import { type InputLimit, nameOfInput, readFileOrStdin } from "../../read-input.ts";
import { parseJsonArgument } from "./payloads.ts";

/**
 * Maximum size of an input file. Encoded in base64, it just fits into a request to the admin API.
 */
const LIMIT: InputLimit = { mibMax: 23, advice: "Send it to the ingress instead" };

interface PayloadArgument {
  readonly text: string | undefined;
  readonly file: string | undefined;
}

/** @throws OperatorError unless exactly one of `text` and `file` is given, and holds valid JSON */
export async function readValueArgument({ text, file }: PayloadArgument): Promise<JsonText> {
  if (file === undefined && text !== undefined) return parseJsonArgument("The value", text);
  if (file === undefined || text !== undefined) throw usageError("Give either a value or --file");
  return parseJsonArgument(nameOfInput(file), textIn(file, await readFileOrStdin(file, LIMIT)));
}

/**
 * Returns the request fields for a handler's input. If the handler takes JSON, a file is validated
 * and sent as UTF-8, whatever its encoding. Other files are sent unchanged.
 */
export async function readInputArgument(
  { text, file }: PayloadArgument,
  handler: HandlerReply | undefined,
  contentType = handler?.input_description ?? "",
): Promise<{ readonly input?: JsonText; readonly input_base64?: string }> {
  if (text !== undefined && file !== undefined) throw usageError("Give either an input or --file");
  if (file === undefined)
    return text === undefined ? {} : { input: parseJsonArgument("The input", text) };
  const bytes = await readFileOrStdin(file, LIMIT);
  const isJson = bytes.length > 0 && /^JSON |[/+]json(?:;|$)/i.test(contentType);
  if (!isJson) return { input_base64: bytes.toString("base64") };
  const json = textIn(file, bytes);
  parseJsonArgument(nameOfInput(file), json);
  return { input_base64: Buffer.from(json).toString("base64") };
}

function textIn(file: string, bytes: Buffer): string {
  try {
    return decodeText(bytes);
  } catch (error) {
    throw usageError(`${nameOfInput(file)} cannot be read as JSON: ${(error as Error).message}`);
  }
}
