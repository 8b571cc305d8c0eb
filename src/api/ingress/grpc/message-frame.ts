/** How gRPC cuts bodies into messages: a flag, a length, the message. */
import { promisify } from "node:util";
import { constants, gunzip, gunzipSync } from "node:zlib";
import { EMPTY_BODY } from "#platform/listener/server-exchange";
import { IngressError } from "#runtime/submit/ingress-error";

/** Bytes in front of each message. */
export const PREFIX_BYTES = 5;
const COMPRESSED = 1;
/** What is looked at of a message that is too large. */
export const BEGINNING_BYTES = 1_024;
/** A frame of gRPC-Web that holds trailers. */
const TRAILERS = 0x80;
const gunzipAsync = promisify(gunzip);

/** What is known of a body beside its bytes. */
export interface BodyFacts {
  /** Value of `grpc-encoding`. */
  readonly encoding: string | undefined;
  /** Largest message once it is unpacked. */
  readonly bytesMax: number;
}

/**
 * The one message of a unary call; a view of the body, unless it was compressed.
 *
 * @throws IngressError also as a rejection
 */
export function readMessage(body: Uint8Array, facts: BodyFacts): Uint8Array | Promise<Uint8Array> {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const length = body.length < PREFIX_BYTES ? -1 : view.getUint32(1);
  if (length !== body.length - PREFIX_BYTES) {
    const reason = "the body is not one message of gRPC";
    throw new IngressError("BODY_UNREADABLE", `cannot read body: ${reason}`);
  }
  const message = body.subarray(PREFIX_BYTES);
  return body[0] === COMPRESSED ? unpack(message, facts) : message;
}

/** Where the first message of these bytes ends, as far as they tell. */
export function endOfMessage(bytes: Uint8Array): number {
  if (bytes.length < PREFIX_BYTES) return PREFIX_BYTES;
  return PREFIX_BYTES + new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(1);
}

/** Refusal of a message above the limit. */
export function messageTooLarge({ bytesMax }: Pick<BodyFacts, "bytesMax">): IngressError {
  const text = `cannot read body: a message has more than ${bytesMax} bytes`;
  return new IngressError("PAYLOAD_TOO_LARGE", text);
}

/** How a message begins that is too large to be read whole; empty if that cannot be told. */
export function beginningOf(frame: Uint8Array): Uint8Array {
  const beginning = frame.subarray(PREFIX_BYTES, PREFIX_BYTES + BEGINNING_BYTES);
  if (frame[0] !== COMPRESSED) return beginning;
  try {
    return gunzipSync(beginning, { finishFlush: constants.Z_SYNC_FLUSH });
  } catch {
    return EMPTY_BODY;
  }
}

async function unpack(message: Uint8Array, { encoding, bytesMax }: BodyFacts): Promise<Uint8Array> {
  if (encoding !== "gzip") {
    const text = `grpc-encoding '${encoding}' is not supported, use gzip or identity`;
    throw new IngressError("NOT_SUPPORTED", text);
  }
  try {
    return await gunzipAsync(message, { maxOutputLength: bytesMax });
  } catch (error) {
    const isTooLarge = (error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE";
    if (!isTooLarge) throw new IngressError("BODY_UNREADABLE", "cannot read body: not valid gzip");
    const text = `cannot read body: it has more than ${bytesMax} bytes`;
    throw new IngressError("PAYLOAD_TOO_LARGE", text);
  }
}

/** A message as it is sent. */
export function frameOf(message: Uint8Array): Uint8Array {
  return framed(0, message);
}

/** Trailers in the body, for clients that cannot read real ones. */
export function trailersFrame(trailers: readonly string[]): Uint8Array {
  let text = "";
  for (let i = 0; i + 1 < trailers.length; i += 2) text += `${trailers[i]}: ${trailers[i + 1]}\r\n`;
  return framed(TRAILERS, Buffer.from(text, "latin1"));
}

function framed(flag: number, message: Uint8Array): Uint8Array {
  const frame = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  frame[0] = flag;
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, PREFIX_BYTES);
  return frame;
}
