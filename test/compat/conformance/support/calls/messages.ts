/** Messages of gRPC as a client knows them that has the `.proto` files, and no code of Stet. */

import { join } from "node:path";

import protobuf from "protobufjs";

import type { Json } from "../http.ts";

const FOLDER = join(import.meta.dirname, "../../../../../proto/reflected");
const STATUS = `syntax = "proto3"; package google.rpc;
message Detail { string type_url = 1; bytes value = 2; }
message Status { int32 code = 1; string message = 2; repeated Detail details = 3; }`;

const root = new protobuf.Root();
for (const name of ["ingress.proto", "error_details.proto", "wrappers.proto"]) {
  root.loadSync(join(FOLDER, name));
}
protobuf.parse(STATUS, root);

/** A message by the names of its fields. */
export type Fields = { [name: string]: unknown };

/** Writes a message of the type. */
export function encode(type: string, fields: Fields): Buffer {
  const known = root.lookupType(type);
  return Buffer.from(known.encode(known.fromObject(fields)).finish());
}

/** Reads a message of the type; what is absent is missing. */
export function decode(type: string, bytes: Uint8Array): Fields {
  const known = root.lookupType(type);
  return known.toObject(known.decode(bytes), { longs: Number, bytes: Buffer }) as Fields;
}

/** JSON as the fields of a `google.protobuf.Value`. */
export function toValue(json: unknown): Fields {
  switch (typeof json) {
    case "string":
      return { stringValue: json };
    case "number":
      return { numberValue: json };
    case "boolean":
      return { boolValue: json };
    case "object":
      if (json === null) return { nullValue: 0 };
      if (Array.isArray(json)) return { listValue: { values: json.map(toValue) } };
      return { structValue: { fields: mapValues(withoutAbsent(json), toValue) } };
    default:
      throw new TypeError(`${typeof json} is no JSON`);
  }
}

/** The JSON that the fields of a `google.protobuf.Value` stand for. */
export function jsonOf(value: Fields): Json {
  const { structValue: struct, listValue: list } = value;
  if (struct !== undefined) {
    const { fields = {} } = struct as { fields?: Record<string, Fields> };
    return mapValues(fields, jsonOf);
  }
  if (list !== undefined) return ((list as { values?: Fields[] }).values ?? []).map(jsonOf);
  const simple = value["stringValue"] ?? value["numberValue"] ?? value["boolValue"];
  return (simple ?? null) as Json;
}

function withoutAbsent(object: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined));
}

function mapValues<T, R>(object: Readonly<Record<string, T>>, map: (value: T) => R) {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [name, map(value)]));
}
