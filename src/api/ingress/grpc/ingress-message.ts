/** What clients send: anything that is no such message is refused. */
import { WireFormatError } from "#base/byte-reader";
import { type Message, messageOf } from "#core/messages/message";
import { IngressError } from "#runtime/submit/ingress-error";

/** A message of `stet.ingress.v1`. */
export function ingressMessage<T extends object>(name: string): Message<T> {
  return fromClients(messageOf<T>(`stet.ingress.v1.${name}`));
}

/** The same message, whose `decode` throws an IngressError. */
export function fromClients<T>({ encode, decode }: Message<T>): Message<T> {
  return { encode, decode: (source) => readSent(() => decode(source)) };
}

/** Reads what a client has sent. @throws IngressError if it is no such message */
export function readSent<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof WireFormatError)) throw error;
    throw new IngressError("INVALID_ARGUMENT", `the message cannot be read: ${error.message}`);
  }
}
