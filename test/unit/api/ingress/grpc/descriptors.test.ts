import type { Type } from "protobufjs";
import descriptor from "protobufjs/ext/descriptor/index.js";
import { expect, test } from "vitest";
import { buildFileDescriptor, protoDeclarationsOf } from "#api/ingress/grpc/descriptors";
import ingress from "#proto/ingress.json" with { type: "json" };

// Its types do not know that it exports messages.
const { FileDescriptorProto } = descriptor as unknown as { readonly FileDescriptorProto: Type };

test("oneofs of optional fields stand behind all others, as clients in Go demand", () => {
  const name = "stet.ingress.v1";
  const declarations = protoDeclarationsOf(ingress, name);
  const source = { name: "ingress.proto", package: name, dependencies: [], declarations };

  const file = FileDescriptorProto.decode(buildFileDescriptor(source).bytes);
  const { messageType } = FileDescriptorProto.toObject(file);
  const step = messageType.find((message: { readonly name: string }) => message.name === "Step");
  const oneofs = step.oneofDecl.map((oneof: { readonly name: string }) => oneof.name);
  const places = step.field.map(
    (field: { readonly name: string; readonly oneofIndex?: number }) => [
      field.name,
      oneofs[field.oneofIndex ?? -1],
    ],
  );

  expect(oneofs).toEqual(["outcome", "_name", "_invocation_id", "_until"]);
  expect(Object.fromEntries(places)).toMatchObject({ name: "_name", failure: "outcome" });
});
