/**
 * Messages of `proto/` by their names. protobufjs is loaded with the first one: a node whose
 * clients send none needs neither its time nor its memory.
 */

/** A message whose fields are those of `T`. */
export interface Message<T> {
  /** Fields that are undefined are left out. */
  encode(fields: Partial<T>): Buffer;
  /** Absent fields are missing, bytes are views. @throws WireFormatError if it is none */
  decode(source: Uint8Array): Partial<T>;
}

let codec: typeof import("./proto-codec.ts") | undefined;

/** Has to be over before a message is read or written. */
export async function loadMessages(): Promise<void> {
  codec ??= await import("./proto-codec.ts");
}

/** A message by its full name. */
export function messageOf<T extends object>(name: string): Message<T> {
  let known: Message<T> | undefined;
  const message = (): Message<T> => {
    known ??= (codec as NonNullable<typeof codec>).findMessage<T>(name);
    return known;
  };
  return {
    encode: (fields) => message().encode(fields),
    decode: (source) => message().decode(source),
  };
}
