import { beforeAll, describe, expect, test } from "vitest";
import { ContractMethods } from "#api/contracts/contract-methods";
import { buildContract } from "#api/contracts/read-contract";
import { DESCRIPTOR_SET, withoutJsonNames } from "#fixtures/contracts/descriptor-set";

const PLAIN = { isJson: false, isBinaryInside: false };
const JSON_CLIENT = { isJson: true, isBinaryInside: false };

function methodsOf(service: string, descriptorSet = DESCRIPTOR_SET): ContractMethods {
  const request = { service, protobufService: undefined, keys: undefined, isForced: false };
  return new ContractMethods(buildContract({ ...request, descriptorSet }, undefined, 0));
}

function methodOf(service: string, name: string, descriptorSet?: Uint8Array) {
  const method = methodsOf(service, descriptorSet).find(name);
  if (method === undefined) throw new Error(`${service} has no ${name}`);
  return method;
}

const bytes = (json: unknown): Uint8Array => Buffer.from(JSON.stringify(json));
const parsed = (payload: Uint8Array): unknown => JSON.parse(Buffer.from(payload).toString());

describe("requests", () => {
  let place: ReturnType<typeof methodOf>;
  beforeAll(() => {
    place = methodOf("Orders", "PlaceOrder");
  });

  /** From JSON to the wire, as a client would send it. */
  const encoded = (json: unknown): Uint8Array =>
    place.readRequest(bytes(json), { isJson: true, isBinaryInside: true }).payload;

  test("reach handlers as proto3 JSON, whatever they hold", () => {
    const json = {
      orderId: "o1",
      lines: [{ product: "tea", count: 2 }],
      discounts: { may: "9007199254740993", ["__proto__"]: "1" },
      voucherNumber: "-5",
      priority: 0,
      due: "2026-01-01T00:00:00.500Z",
      patience: "3.500s",
      note: { "@type": "type.googleapis.com/acme.shop.v1.Line", product: "p", count: 0 },
      extra: { list: [1, null, { deep: true }] },
      changed: "lines,orderId",
      isGift: false,
      signature: "/+8=",
      speed: "SPEED_FAST",
      weight: "NaN",
      spares: { z: { product: "q", count: 1 } },
      codes: ["-5", "7"],
    };

    const read = place.readRequest(encoded(json), PLAIN);

    expect(parsed(read.payload)).toEqual(json);
    expect(read.key).toBe("o1");
  });

  test("name fields with their default, and leave out those that are known to be missing", () => {
    expect(parsed(place.readRequest(new Uint8Array(0), PLAIN).payload)).toEqual({
      orderId: "",
      lines: [],
      discounts: {},
      signature: "",
      speed: "SPEED_UNSPECIFIED",
      weight: 0,
      spares: {},
      codes: [],
    });
  });

  test("drop fields of newer clients, and keep unknown values of enums as numbers", () => {
    const newer = Buffer.concat([encoded({ speed: 9 }), Buffer.from([0xf8, 0x3f, 1])]);

    expect(parsed(place.readRequest(newer, PLAIN).payload)).toMatchObject({ speed: 9 });
  });

  test("have the key in a nested field, or none", () => {
    const cancel = methodOf("Orders", "Cancel");

    const read = (json: unknown) => cancel.readRequest(bytes(json), JSON_CLIENT).key;

    expect([read({ order: { id: "o1" } }), read({ order: {} }), read({})]).toEqual([
      "o1",
      undefined,
      undefined,
    ]);
  });

  test("have the same names if the descriptor set does not tell them", () => {
    const plain = withoutJsonNames(DESCRIPTOR_SET);
    const [line, order] = [
      { product: "tea", count: 2 },
      { orderId: "red", totalCents: "5" },
    ];
    const json = { orderId: "red", lines: [line], spares: { z: line }, isGift: true };
    const received = encoded(json);

    const method = methodOf("Orders", "PlaceOrder", plain);
    const read = method.readRequest(received, PLAIN);
    const result = method.writeResult(bytes(order), PLAIN);

    expect(plain.length).toBeLessThan(DESCRIPTOR_SET.length);
    expect(read.payload).toEqual(place.readRequest(received, PLAIN).payload);
    expect([read.key, parsed(read.payload)]).toEqual(["red", expect.objectContaining(json)]);
    expect(result).toEqual(place.writeResult(bytes(order), PLAIN));
  });

  test("are refused if they are something else, or would fill the memory", () => {
    const read = (received: Uint8Array) => () => place.readRequest(received, PLAIN);
    // Two bytes for each line that says nothing.
    const lines = Buffer.alloc(2_800_000, Buffer.from([0x12, 0x00]));

    expect(read(Buffer.from([0x0a, 9, 65]))).toThrow("premature EOF");
    expect(read(lines)).toThrow("consists of more than 4000000 fields");
    expect(parsed(read(lines.subarray(0, 40_000))().payload)).toMatchObject({
      lines: expect.toSatisfy((list: readonly unknown[]) => list.length === 20_000),
    });
  });

  test("in proto2 and editions are read by the rules of those", () => {
    const store = methodOf("Archive", "Store");
    const document = { id: "a", owner: { name: "x" }, kind: "BOOK", "[acme.legacy.shelf]": "s" };
    const wire = store.readRequest(bytes(document), { isJson: true, isBinaryInside: true });
    const meter = methodOf("Meter", "Read");

    expect(parsed(store.readRequest(wire.payload, PLAIN).payload)).toEqual(document);
    expect(parsed(meter.readRequest(new Uint8Array(0), PLAIN).payload)).toEqual({ value: 0 });
  });
});

describe("results", () => {
  const written = (name: string, json: string, service = "Orders") =>
    parsed(methodOf(service, name).writeResult(Buffer.from(json), JSON_CLIENT));

  test("become messages, with names of either form and all digits of integers", () => {
    expect(written("PlaceOrder", '{"order_id": "o", "totalCents": 9007199254740993}')).toEqual({
      orderId: "o",
      totalCents: "9007199254740993",
      lines: [],
    });
    expect(written("Count", "9007199254740993")).toBe("9007199254740993");
    expect(written("Quote", "2.5", "Prices")).toBe(2.5);
  });

  test("of handlers that return nothing are messages that say nothing", () => {
    expect([written("Cancel", ""), written("Cancel", "null"), written("Count", "")]).toEqual([
      {},
      {},
      "0",
    ]);
  });

  test.each([
    ['{"orderID": "o"}', 'key "orderID" is unknown'],
    ['{"totalCents": "many"}', "Order.total_cents"],
    ['"o"', "cannot decode message acme.shop.v1.Order"],
    ["{", "JSON"],
  ])("that do not fit are refused: %s", (json, reason) => {
    expect(() => written("PlaceOrder", json)).toThrow(reason);
  });

  test("stay protobuf if the handler has it so", () => {
    const method = methodOf("Orders", "PlaceOrder");
    const forms = { isJson: false, isBinaryInside: true };
    const message = method.writeResult(bytes({ orderId: "o" }), PLAIN);

    expect(method.writeResult(message, forms)).toEqual(message);
    expect(() => method.writeResult(Buffer.from("text"), forms)).toThrow();
  });
});
