// Descriptor sets of protobufjs, from which the gRPC loader of Node makes its own: without names in
// JSON, without imports, and with names of types as they stand in the source.
import protobuf from "protobufjs";
import "protobufjs/ext/descriptor/index.js";
import { expect, test } from "vitest";
import { ContractMethods } from "#api/contracts/contract-methods";
import { buildContract } from "#api/contracts/read-contract";

const SOURCE = `syntax = "proto3";
package acme.post.v1;
service Parcels { rpc Send(Parcel) returns (Parcel); }
message Parcel {
  message Part { string address_line_1 = 1; Kind part_kind = 2; }
  enum Kind { KIND_NONE = 0; KIND_LARGE = 1; }
  string order_id = 1;
  map<string, Part> parts_by_name = 2;
  google.protobuf.FieldMask changed = 3;
  google.protobuf.Any any_note = 4;
}`;

function describe(): Uint8Array {
  const { root } = protobuf.parse(SOURCE, new protobuf.Root());
  for (const name of ["any", "field_mask"]) {
    root.addJSON(protobuf.common.get(`google/protobuf/${name}.proto`)?.nested ?? {});
  }
  root.resolveAll();
  const describing = root as unknown as { toDescriptor(syntax: string): protobuf.Message };
  const set = describing.toDescriptor("proto3");
  return set.$type.encode(set).finish();
}

test("a set without imports and JSON names makes a whole contract", () => {
  const names = { service: "Parcels", protobufService: undefined, keys: ["order_id"] };
  const request = { ...names, isForced: false, descriptorSet: describe() };
  const method = new ContractMethods(buildContract(request, undefined, 0)).find("Send");
  const json = {
    orderId: "red",
    partsByName: { lid: { addressLine1: "Kai 1", partKind: "KIND_LARGE" } },
    changed: "partsByName,addressLine1",
    anyNote: { "@type": "type.googleapis.com/google.protobuf.Duration", value: "3s" },
  };

  const forms = { isJson: false, isBinaryInside: false };
  const wire = method?.writeResult(Buffer.from(JSON.stringify(json)), forms) ?? new Uint8Array(0);
  const read = method?.readRequest(wire, forms);

  expect([read?.key, JSON.parse(`${Buffer.from(read?.payload ?? [])}`)]).toEqual(["red", json]);
  expect(Buffer.from(wire).toString()).toContain("address_line_1");
});
