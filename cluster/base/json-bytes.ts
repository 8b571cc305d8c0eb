/**
 * Encodes plain values as JSON in UTF-8, for the cluster's documents and the requests to node
 * services.
 */
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function encodeJson(value: unknown): Uint8Array {
  return encoder.encode(JSON.stringify(value));
}

/**
 * Parses JSON without validating it, so use it only for data that nodes and commands write. Empty
 * input decodes to an empty object.
 * @throws SyntaxError
 */
export function decodeJson<T = unknown>(bytes: Uint8Array): T {
  return JSON.parse(decoder.decode(bytes) || "{}") as T;
}
