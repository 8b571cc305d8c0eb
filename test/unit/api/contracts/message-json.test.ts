// What JSON and protobuf say differently, in messages with everything that could get lost.
import { create, toBinary } from "@bufbuild/protobuf";
import {
  FileDescriptorSetSchema,
  file_google_protobuf_any,
  file_google_protobuf_field_mask,
  file_google_protobuf_struct,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
} from "@bufbuild/protobuf/wkt";
import { expect, test } from "vitest";
import { ContractMethods } from "#api/contracts/contract-methods";
import { buildContract } from "#api/contracts/read-contract";

const TYPES = [
  file_google_protobuf_any,
  file_google_protobuf_field_mask,
  file_google_protobuf_struct,
];
const FIELDS: readonly (readonly [name: string, type: Type | string, label?: Label])[] = [
  ["parcel_id", Type.INT64],
  ["extra", ".google.protobuf.Struct"],
  ["changed", ".google.protobuf.FieldMask"],
  ["note", ".google.protobuf.Any"],
  ["weight", Type.FLOAT],
  ["sides", Type.FLOAT, Label.REPEATED],
  ["balance", Type.DOUBLE],
  ["address_line_1", Type.STRING],
  ["inner", ".post.Parcel"],
];

const file = {
  name: "post.proto",
  package: "post",
  syntax: "proto3",
  dependency: TYPES.map(({ proto }) => proto.name),
  messageType: [
    {
      name: "Parcel",
      field: FIELDS.map(([name, type, label = Label.OPTIONAL], index) => ({
        ...{ name, label, number: index + 1 },
        ...(typeof type === "string" ? { type: Type.MESSAGE, typeName: type } : { type }),
      })),
    },
  ],
  service: [
    {
      name: "Post",
      method: [
        { name: "Send", inputType: ".post.Parcel", outputType: ".post.Parcel" },
        { name: "Mask", inputType: ".post.Parcel", outputType: ".google.protobuf.FieldMask" },
      ],
    },
  ],
};
const set = create(FileDescriptorSetSchema, { file: [...TYPES.map(({ proto }) => proto), file] });
const methods = new ContractMethods(
  buildContract(
    {
      ...{ service: "Post", protobufService: undefined, keys: ["parcel_id"], isForced: false },
      descriptorSet: toBinary(FileDescriptorSetSchema, set),
    },
    undefined,
    0,
  ),
);

/** What a handler is given, and what a client gets if the handler returns just that. */
function passed(json: string, name = "Send"): readonly string[] {
  const method = methods.find(name);
  if (method === undefined) throw new Error(`There is no ${name}`);
  const forms = { isJson: false, isBinaryInside: false };
  const wire = method.writeResult(Buffer.from(json), forms);
  const read = methods.find("Send")?.readRequest(wire, forms);
  const answer = method.writeResult(Buffer.from(json), { ...forms, isJson: true });
  return [Buffer.from(read?.payload ?? []), Buffer.from(answer)].map(String);
}

const ID = "3544790567247868102";

test.each([
  [`"parcelId":${ID},"extra":{"far":12345678901234567890}`, `"parcelId":"${ID}"`],
  [`"inner":{"parcel_id":${ID}},"extra":{"half":0.5}`, `"inner":{"parcelId":"${ID}"`],
  [`"extra":{"far":12345678901234567890}`, '"extra":{"far":12345678901234567000}'],
  ['"weight":0.1,"sides":[1.1,3.4028235e38,16777216,1e-45]', '"weight":0.1,"sides":[1.1,'],
  [
    '"sides":[1.1,3.4028235e38,16777216,0.3333333432674408]',
    "[1.1,3.4028235e+38,16777216,0.33333334]",
  ],
  ['"balance":-0.0,"weight":-0.0', '"weight":-0'],
  ['"balance":-0.0', '"balance":-0'],
  ['"balance":0.10000000149011612', '"balance":0.10000000149011612'],
  ['"changed":"parcelId,inner.addressLine1"', '"changed":"parcelId,inner.addressLine1"'],
  ['"changed":"address_line_1,street_2"', '"changed":"addressLine1,street_2"'],
  ['"note":{"@type":"type.googleapis.com/google.protobuf.Duration","value":"3s"}', '"value":"3s"'],
  [
    `"note":{"@type":"x/post.Parcel","parcelId":${ID},"weight":0.1,"changed":"addressLine1"}`,
    `"parcelId":"${ID}","changed":"addressLine1","weight":0.1`,
  ],
])("%s arrives as %s", (json, expected) => {
  for (const text of passed(`{${json}}`)) expect(text).toContain(expected);
});

test("masks name fields as the file does, for clients of protobuf", () => {
  const forms = { isJson: false, isBinaryInside: false };
  const wire = methods
    .find("Mask")
    ?.writeResult(Buffer.from('"addressLine1,inner.parcelId"'), forms);

  expect(Buffer.from(wire ?? []).toString()).toBe("\n\u000eaddress_line_1\n\u000finner.parcel_id");
});

test.each([
  ['"extra":{"far":1e400}', "1e400 is beyond the numbers"],
  ['"balance":1e400', "post.Parcel.balance"],
  ['"changed":{"paths":["inner"]}', "google.protobuf.FieldMask is text"],
  [`"inner":${ID}`, "cannot decode message post.Parcel from JSON"],
])("%s is refused", (json, reason) => {
  expect(() => passed(`{${json}}`)).toThrow(reason);
});
