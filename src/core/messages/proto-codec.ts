/**
 * Builds codecs from `.proto` contracts. Only modules that load on demand may import this file,
 * since protobufjs takes about 50 ms and 3 MiB to load.
 */
import protobuf, { type INamespace } from "protobufjs/light.js";
import { WireFormatError } from "#base/byte-reader";
import deployment from "#proto/deployment.json" with { type: "json" };
import ingestion from "#proto/ingestion.json" with { type: "json" };
import ingress from "#proto/ingress.json" with { type: "json" };
import wrappers from "#proto/wrappers.json" with { type: "json" };
import type { ProtoMessage } from "./message.ts";

/** Finds a message by its full name. */
type Find = <T extends object>(name: string) => ProtoMessage<T>;

/**
 * Returns a lookup for the messages in a file made by `pbjs -t json`. Fields keep the names that
 * they have in the file.
 */
export function createMessageLookup(file: INamespace): Find {
  const root = protobuf.Root.fromJSON(file);
  return <T extends object>(name: string) => {
    const type = root.lookupType(name);
    return {
      encode: (fields: Partial<T>) => type.encode(fields).finish() as Buffer,
      decode(source: Uint8Array, fieldsMax = Number.POSITIVE_INFINITY) {
        try {
          const reader =
            source.length > fieldsMax ? createBoundedReader(source, fieldsMax) : source;
          return type.toObject(type.decode(reader), { longs: Number }) as Partial<T>;
        } catch (error) {
          throw new WireFormatError((error as Error).message, { cause: error });
        }
      },
    };
  };
}

function createBoundedReader(source: Uint8Array, fieldsMax: number): protobuf.Reader {
  const reader = protobuf.Reader.create(source);
  const readTag = reader.tag.bind(reader);
  let count = 0;
  reader.tag = () => {
    if (++count > fieldsMax) throw new RangeError(`it has more than ${fieldsMax} fields`);
    return readTag();
  };
  return reader;
}

/**
 * Looks up a protobuf message type by its full name. It covers the protocols for clients, record
 * ingestion and handlers that connect to Stet (dial-in). Field names are in camelCase.
 */
export const findMessage = createMessageLookup(
  inCode({
    nested: {
      stet: { nested: { ...ingress.nested.stet.nested, ...deployment.nested.stet.nested } },
      dev: ingestion.nested.dev,
      google: wrappers.nested.google,
    },
  }),
);

/**
 * Adapts a protobuf schema for this codebase. Field names become camelCase, and
 * `google.protobuf.Value` fields become bytes, which `json-value.ts` handles. Edition 2023 is set
 * so that an empty field differs from an absent one, since an empty workflow key is valid.
 */
function inCode(file: object): INamespace {
  const text = JSON.stringify(file)
    .replaceAll(/([a-z])_([a-z])/g, (_, before, after) => before + after.toUpperCase())
    .replaceAll('"google.protobuf.Value"', '"bytes"')
    .replaceAll('"fields":', '"edition":"2023","fields":');
  return JSON.parse(text);
}
