/**
 * Gives access to the messages of `proto/` by name. protobufjs is loaded on first use, so a node
 * whose clients send no such message saves its load time and memory.
 */

/** A codec for a protobuf message with the fields of `T`. */
export interface ProtoMessage<T> {
  /** Fields that are undefined are left out. */
  encode(fields: Partial<T>): Buffer;
  /**
   * Decodes a message. Absent fields are omitted, and byte fields are views of `source`.
   * @param fieldsMax counts the fields of nested messages too, and each repetition
   * @throws WireFormatError if the bytes are not such a message, or it has more fields
   */
  decode(source: Uint8Array, fieldsMax?: number): Partial<T>;
}

let codec: typeof import("./proto-codec.ts") | undefined;

/** Loads protobufjs. It must have finished before any message is encoded or decoded. */
export async function loadProtobufCodecs(): Promise<void> {
  codec ??= await import("./proto-codec.ts");
}

/** Returns the codec of the message with this full name. */
export function protoCodecOf<T extends object>(name: string): ProtoMessage<T> {
  let known: ProtoMessage<T> | undefined;
  const message = (): ProtoMessage<T> => {
    known ??= (codec as NonNullable<typeof codec>).findMessage<T>(name);
    return known;
  };
  return {
    encode: (fields) => message().encode(fields),
    decode: (source, fieldsMax) => message().decode(source, fieldsMax),
  };
}
