/** Converts a request to a Lambda event, and the function's result to a response. */
import { promisify } from "node:util";
import { zstdCompress, zstdDecompress } from "node:zlib";
import type { FetchedResponse } from "../fetch-once.ts";
import { TransportError, type TransportRequest } from "../transport.ts";

/** The largest payload of a synchronous call in either direction, including base64 and JSON. */
export const LAMBDA_PAYLOAD_BYTES_MAX = 6 * 1024 * 1024;
/** Maximum size of an uncompressed body. */
export const LAMBDA_BODY_BYTES_MAX = 128 * 1024 * 1024;

/**
 * Builds the event, in the format of API Gateway.
 * @param compressFromBytes size from which the body is compressed; undefined if the SDK cannot
 *   decompress
 * @throws TransportError BODY_TOO_LARGE if AWS would refuse the event
 */
export async function encodeLambdaEvent(
  { method, path, staticHeaders = [], headers }: TransportRequest,
  body: Buffer,
  compressFromBytes: number | undefined,
): Promise<Buffer> {
  const canCompress = compressFromBytes !== undefined;
  const fields: Record<string, string> = Object.fromEntries([...staticHeaders, ...headers]);
  if (canCompress) fields["accept-encoding"] = "zstd";
  const start = () => {
    const event = { path, httpMethod: method, headers: fields, isBase64Encoded: true, body: "" };
    return Buffer.from(JSON.stringify(event).slice(0, -'"}'.length));
  };
  const sizeWith = ({ length }: Buffer) => start().length + 4 * Math.ceil(length / 3) + 2;
  if (body.length > LAMBDA_BODY_BYTES_MAX) throw tooLarge(sizeWith(body), canCompress);
  let sent = body;
  if (canCompress && body.length > 0) {
    if (body.length >= compressFromBytes || sizeWith(body) > LAMBDA_PAYLOAD_BYTES_MAX) {
      fields["content-encoding"] = "zstd";
      sent = await promisify(zstdCompress)(body);
    }
  }
  const size = sizeWith(sent);
  if (size > LAMBDA_PAYLOAD_BYTES_MAX) throw tooLarge(size, canCompress);
  return Buffer.concat([start(), Buffer.from(`${sent.toString("base64")}"}`, "latin1")]);
}

function tooLarge(bytes: number, canCompress: boolean): TransportError {
  const compression = canCompress ? "" : "update the SDK to one that compresses requests, ";
  return new TransportError(
    "BODY_TOO_LARGE",
    `the request has at least ${bytes} bytes in base64, and AWS Lambda takes at most ` +
      `${LAMBDA_PAYLOAD_BYTES_MAX}. It contains the input and the results of all steps so far: ` +
      `keep large values in a store such as S3 and pass their keys, ${compression}or resume the ` +
      "invocation on a deployment that is reached over HTTP",
  );
}

/**
 * Decodes the function's result.
 * @throws TransportError LAMBDA_FAILED if the result is not in an SDK's format
 */
export async function decodeLambdaResult(payload: Uint8Array): Promise<FetchedResponse> {
  try {
    const result = Object(JSON.parse(new TextDecoder().decode(payload))) as Record<string, unknown>;
    const { statusCode: status, isBase64Encoded } = result;
    if (typeof status !== "number") throw new Error("it has no statusCode");
    const text = result["body"] ?? "";
    if (typeof text !== "string") throw new Error("its body is not a string");
    const fields = Object.entries(Object(result["headers"]));
    const headers = new Map(fields.map(([name, value]) => [name.toLowerCase(), String(value)]));
    const body = Buffer.from(text, isBase64Encoded === true ? "base64" : "utf8");
    if (headers.get("content-encoding") !== "zstd") return { status, headers, body };
    headers.delete("content-encoding");
    const plain = await promisify(zstdDecompress)(body, { maxOutputLength: LAMBDA_BODY_BYTES_MAX });
    return { status, headers, body: plain };
  } catch (error) {
    throw new TransportError(
      "LAMBDA_FAILED",
      `function response could not be deserialized: ${(error as Error).message}. Check that the ` +
        "function's handler is the one that the SDK makes for Lambda",
    );
  }
}
