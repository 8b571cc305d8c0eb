/**
 * Messages by their `.proto` contract. Only what is loaded on demand imports this file: protobufjs
 * takes some 50 ms to load, and 3 MiB.
 */
import protobuf, { type INamespace } from "protobufjs/light.js";
import { WireFormatError } from "#base/byte-reader";
import deployment from "#proto/deployment.json" with { type: "json" };
import ingestion from "#proto/ingestion.json" with { type: "json" };
import ingress from "#proto/ingress.json" with { type: "json" };
import wrappers from "#proto/wrappers.json" with { type: "json" };
import type { Message } from "./message.ts";

/** Finds a message by its full name. */
type Find = <T extends object>(name: string) => Message<T>;

/** Finds messages in a file that `pbjs -t json` has made; their fields have its names. */
export function messagesOf(file: INamespace): Find {
  const root = protobuf.Root.fromJSON(file);
  return <T extends object>(name: string) => {
    const type = root.lookupType(name);
    return {
      encode: (fields: Partial<T>) => type.encode(fields).finish() as Buffer,
      decode(source: Uint8Array) {
        try {
          return type.toObject(type.decode(source), { longs: Number }) as Partial<T>;
        } catch (error) {
          throw new WireFormatError((error as Error).message, { cause: error });
        }
      },
    };
  };
}

/** Finds what clients, integrations and handlers that dial in say, with names as code has them. */
export const findMessage = messagesOf(
  inCode({
    nested: {
      stet: { nested: { ...ingress.nested.stet.nested, ...deployment.nested.stet.nested } },
      dev: ingestion.nested.dev,
      google: wrappers.nested.google,
    },
  }),
);

/**
 * JSON stays bytes: `json-value.ts` reads and writes it. By the rules of edition 2023, a field that
 * was sent is there, even if it is empty: a workflow may have such a key, and some clients send it.
 */
function inCode(file: object): INamespace {
  const text = JSON.stringify(file)
    .replaceAll(/([a-z])_([a-z])/g, (_, before, after) => before + after.toUpperCase())
    .replaceAll('"google.protobuf.Value"', '"bytes"')
    .replaceAll('"fields":', '"edition":"2023","fields":');
  return JSON.parse(text);
}
