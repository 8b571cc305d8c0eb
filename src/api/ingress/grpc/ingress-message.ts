/** Codecs for the messages that clients send. They refuse malformed messages. */
import { WireFormatError } from "#base/byte-reader";
import { type ProtoMessage, protoCodecOf } from "#core/messages/message";
import { IngressError } from "#runtime/submit/ingress-error";

/**
 * Decoding holds up all calls of the node, and its time depends on the number of fields. A payload
 * is one field, and an entry of metadata three.
 */
const FIELDS_MAX = 50_000;

/** Returns the codec of a message in `stet.ingress.v1`. */
export function ingressMessageCodec<T extends object>(name: string): ProtoMessage<T> {
  return clientMessageCodec(protoCodecOf<T>(`stet.ingress.v1.${name}`));
}

/** Wraps a codec so that `decode` throws an `IngressError` for malformed input. */
export function clientMessageCodec<T>({ encode, decode }: ProtoMessage<T>): ProtoMessage<T> {
  return { encode, decode: (source) => decodeClientMessage(() => decode(source, FIELDS_MAX)) };
}

/**
 * Runs a decoder on bytes from a client.
 *
 * @throws IngressError if the message is malformed
 */
export function decodeClientMessage<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof WireFormatError)) throw error;
    throw new IngressError("INVALID_ARGUMENT", `the message cannot be read: ${error.message}`);
  }
}
