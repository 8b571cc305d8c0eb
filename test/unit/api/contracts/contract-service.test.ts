import type { FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import { beforeEach, describe, expect, test } from "vitest";
import { ContractRegistry, ContractService, type SetContractRequest } from "#api/contracts/index";
import { readRawDescriptorFiles } from "#api/contracts/raw-files";
import { hasCode } from "#core/errors/index";
import { changedSet, DESCRIPTOR_SET } from "#fixtures/contracts/descriptor-set";
import type { StoredDeployment } from "#runtime/schema/index";
import {
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";
import { snapshotOf } from "../../../integration/introspection/schema-fixture.ts";

const ORDERS: SetContractRequest = {
  service: "Orders",
  protobufService: undefined,
  keys: undefined,
  descriptorSet: DESCRIPTOR_SET,
  isForced: false,
};

function serviceOf(name: string, type: string, names: readonly string[]) {
  const handlers = names.map((each) => ({ name: each, options: {} }));
  return { name, type, revision: 1, options: {}, handlers };
}

let contracts: ContractRegistry;
let service: ContractService;

beforeEach(async () => {
  const documents = new MemoryDocuments();
  contracts = await ContractRegistry.open({ documents, logger: SILENT_LOGGER });
  const services = [
    serviceOf("Orders", "virtual-object", ["place_order", "count", "audit"]),
    serviceOf("Prices", "service", ["quote"]),
  ];
  const schema = snapshotOf([{ id: "dp_1", services } as unknown as StoredDeployment]);
  service = new ContractService({ contracts, schema: () => schema, clock: new FakeClock() });
});

/** Sets a contract and gives the words of the refusal; empty if there is none. */
async function refusalOf(change: Partial<SetContractRequest>): Promise<string> {
  return service.set({ ...ORDERS, ...change }, false).then(
    () => "",
    (error: Error) => error.message,
  );
}

/** What changes of the file with the orders are refused for. */
async function problemsOf(change: (file: FileDescriptorProto) => void): Promise<unknown> {
  await service.set(ORDERS, false);
  const descriptorSet = changedSet("shop.proto", change);
  const refusal = await service
    .set({ ...ORDERS, descriptorSet }, false)
    .catch((error: unknown) => error);
  return hasCode(refusal, "CONTRACT_INCOMPATIBLE") ? refusal.details["problems"] : refusal;
}

describe("a contract", () => {
  test("says which handler each method stands for, and what has no counterpart", async () => {
    const report = await service.set(ORDERS, false);

    expect(report).toMatchObject({
      protobufService: "acme.shop.v1.Orders",
      revision: 1,
      remarks: [
        "Streams are not supported, so that calls are refused: Watch",
        "Methods without a handler: Cancel",
        "Handlers without a method: audit",
        "No field has the key, so that clients send it as metadata, stet-key: Count",
      ],
    });
    expect(report.methods.map(({ name, handler, key }) => [name, handler, key])).toEqual([
      ["PlaceOrder", "place_order", "order_id"],
      ["Cancel", undefined, "order.id"],
      ["Count", "count", undefined],
      ["Watch", undefined, "order.id"],
    ]);
  });

  test("is found by its protobuf service until it is removed", async () => {
    await service.set(ORDERS, false);
    const present = contracts.find("acme.shop.v1.Orders");
    await service.remove("Orders");

    expect(present?.stored.service).toBe("Orders");
    expect(contracts.find("acme.shop.v1.Orders")).toBeUndefined();
    await expect(service.remove("Orders")).rejects.toMatchObject({ code: "CONTRACT_NOT_FOUND" });
  });

  test("that says the same, or is only tried, changes nothing", async () => {
    await service.set(ORDERS, true);
    expect(await service.list()).toEqual([]);
    await service.set(ORDERS, false);
    const before = contracts.find("acme.shop.v1.Orders");

    const again = await service.set(ORDERS, false);

    expect(again.revision).toBe(1);
    expect(contracts.find("acme.shop.v1.Orders")).toBe(before);
  });

  test("keeps the files that the service needs, without options of others", async () => {
    await service.set({ ...ORDERS, service: "Meter" }, false);

    const stored = contracts.find("acme.edition.Meter")?.stored;
    const files = readRawDescriptorFiles(Buffer.from(stored?.descriptorSet ?? "", "base64"));

    expect(files.map(({ name }) => name)).toEqual(["edition.proto"]);
  });
});

describe("a key", () => {
  test("is where a setting says, and stays there", async () => {
    const keys = ["PlaceOrder:card"];
    await service.set({ ...ORDERS, keys }, false);
    const again = await service.set(ORDERS, false);
    const cleared = await service.set({ ...ORDERS, keys: [""], isForced: true }, false);

    expect(again.methods[0]?.key).toBe("card");
    // What is left is what the file says itself.
    expect(cleared.methods[0]?.key).toBe("order_id");
  });

  test.each([
    [["nothing"], "no method of acme.shop.v1.Orders has a field 'nothing'"],
    [["Nothing:order_id"], "has the name 'Nothing'"],
    [["PlaceOrder:lines"], "is neither text nor an integer"],
    [["Cancel:order.nothing"], "has no field 'order.nothing'"],
  ])("cannot be at %j", async (keys, reason) => {
    expect(await refusalOf({ keys })).toContain(reason);
  });

  test("is no business of a service without keys", async () => {
    const refusal = await refusalOf({ service: "Prices", keys: ["value"] });

    expect(refusal).toContain("'Prices' is a service without keys");
  });
});

describe("a descriptor set", () => {
  test.each([
    ['syntax = "proto3";', "this is a .proto file"],
    ["", "has no service"],
    ["\n\xff", "this is no descriptor set"],
  ])("is not %j", async (text, reason) => {
    expect(await refusalOf({ descriptorSet: Buffer.from(text, "latin1") })).toContain(reason);
  });

  test("has to leave no doubt which service is meant", async () => {
    expect(await refusalOf({ service: "Shop" })).toContain("several services could stand for");
    expect(await refusalOf({ protobufService: "a.B" })).toContain("has no service a.B, but acme");
    await service.set(ORDERS, false);
    const protobufService = "acme.shop.v1.Orders";
    expect(await refusalOf({ service: "Shop", protobufService })).toContain("already");
  });

  test("has to have what it imports", async () => {
    const descriptorSet = changedSet("shop.proto", (file) => file.dependency.push("lost.proto"));

    expect(await refusalOf({ descriptorSet })).toContain("lacks lost.proto");
  });
});

describe("a new contract", () => {
  const messageOf = (file: FileDescriptorProto, name: string) => {
    const found = file.messageType.find((message) => message.name === name);
    if (found === undefined) throw new Error(name);
    return found;
  };
  const fieldOf = (file: FileDescriptorProto, message: string, name: string) => {
    const found = messageOf(file, message).field.find((field) => field.name === name);
    if (found === undefined) throw new Error(name);
    return found;
  };

  test("may add methods, fields and values, and rename messages", async () => {
    const result = await problemsOf((file) => {
      const [service] = file.service;
      const [method] = service?.method ?? [];
      if (method !== undefined) service?.method.push({ ...method, name: "PlaceAnother" });
      messageOf(file, "Line").field.push({
        ...fieldOf(file, "Line", "product"),
        name: "colour",
        jsonName: "colour",
        number: 9,
      });
      const [speed] = file.enumType;
      const [value] = speed?.value ?? [];
      if (value !== undefined) speed?.value.push({ ...value, name: "SPEED_OF_LIGHT", number: 7 });
    });

    expect(result).toMatchObject({ revision: 2 });
  });

  test("is refused for everything that clients and handlers would miss", async () => {
    const problems = await problemsOf((file) => {
      file.service[0]?.method.splice(2, 1);
      const order = messageOf(file, "Order");
      order.field = order.field.filter(({ name }) => name !== "placed_at");
      fieldOf(file, "Order", "total_cents").type = 5;
      fieldOf(file, "Line", "product").jsonName = "item";
      fieldOf(file, "Line", "count").number = 7;
      fieldOf(file, "PlaceOrderRequest", "weight").label = 3;
      fieldOf(file, "PlaceOrderRequest", "order_id").options = undefined;
      const speeds = file.enumType[0];
      if (speeds !== undefined) speeds.value = speeds.value.slice(0, 2);
    });

    expect(problems).toEqual([
      "the method PlaceOrder had its key in the field 'order_id', and has none",
      "the field acme.shop.v1.Line.product had the JSON name product, and has item",
      "the field acme.shop.v1.Line.count had the number 2, and has 7",
      "the value SPEED_FAST of acme.shop.v1.Speed is gone",
      expect.stringContaining("PlaceOrderRequest.weight had the cardinality singular"),
      "the field acme.shop.v1.Order.total_cents had the type int64, and has int32",
      "the field acme.shop.v1.Order.placed_at is gone",
      "the method Count is gone",
    ]);
  });

  test("is taken all the same when forced, and may move the key", async () => {
    await service.set(ORDERS, false);
    const keys = ["PlaceOrder:card"];

    expect(await refusalOf({ keys })).toContain(
      "the method PlaceOrder had its key in the field 'order_id', and has it in 'card'",
    );
    const forced = await service.set({ ...ORDERS, keys, isForced: true }, false);
    expect(forced).toMatchObject({ revision: 2, methods: [{ key: "card" }, {}, {}, {}] });
  });
});
