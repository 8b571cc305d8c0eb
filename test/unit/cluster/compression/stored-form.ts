import protobuf from "protobufjs";

const NOTHING = new Uint8Array(0);

/** Writes the stored form as the README describes it. */
export function storedForm(frame: Uint8Array, length: number): Buffer {
  const body = new protobuf.Writer().bytes(NOTHING).uint32(length).bytes(frame).bytes(NOTHING);
  const stored = Buffer.concat([Buffer.from("005a73f700000000", "hex"), body.finish()]);
  stored.writeUInt32BE(length - stored.length, 4);
  return stored;
}
