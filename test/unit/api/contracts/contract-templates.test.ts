// The templates of a service with a contract: what they read, and what Stet says about them.
import { create } from "@bufbuild/protobuf";
import { FieldDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { describe, expect, test } from "vitest";
import { businessFieldPathsOf, summarisePayloads } from "#api/admin/views/payload-summaries";
import { ContractRegistry, ContractService } from "#api/contracts/index";
import { buildContract } from "#api/contracts/read-contract";
import { assertPresent } from "#base/assert";
import type { ManifestService } from "#core/model/index";
import { changedSet } from "#fixtures/contracts/descriptor-set";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import { findTemplateMismatches } from "#node/partition-rules";
import { buildRetentionAndFlow } from "#runtime/calls/build-call";
import { readUsedUnits } from "#runtime/calls/call-flow";
import { HandlerCache } from "#runtime/calls/handler-cache";
import { SchemaRegistry, ServiceMetadataReports } from "#runtime/schema/index";
import {
  CountingRandom,
  FakeClock,
  MemoryDocuments,
  SILENT_LOGGER,
} from "../../../integration/admin/admin-harness.ts";

type Metadata = Readonly<Record<string, string>>;

const [INT64, BOOL] = [3, 8];
const json = (value: unknown) => Buffer.from(JSON.stringify(value));
/** A binary message comes with no JSON of its caller. */
const BINARY = new Uint8Array(0);
/** A line also has `int64 unit_price [json_name = "price"]` and `bool is_free`. */
const SET = changedSet("shop.proto", ({ messageType }) => {
  const added = [
    { name: "unit_price", jsonName: "price", number: 3, type: INT64, label: 1 },
    { name: "is_free", jsonName: "isFree", number: 4, type: BOOL, label: 1 },
  ];
  const line = messageType.find(({ name }) => name === "Line");
  line?.field.push(...added.map((each) => create(FieldDescriptorProtoSchema, each)));
});

const REQUEST = {
  service: "Orders",
  protobufService: undefined,
  keys: undefined,
  descriptorSet: SET,
  isForced: false,
};
/** Reading the set takes most of a test's time, so most tests store this result. */
const CONTRACT = buildContract(REQUEST, undefined, 0);

async function start(metadata: Metadata, ofService: Metadata = {}) {
  const common = { documents: new MemoryDocuments(), logger: SILENT_LOGGER };
  const clock = new FakeClock();
  const unreadable: string[] = [];
  const cluster = { format: 6 };
  const registry = await SchemaRegistry.open({
    ...common,
    clock,
    random: new CountingRandom(),
    onUnreadable: ({ detail }) => void unreadable.push(detail),
    defaults: STANDARD_SCHEMA_DEFAULTS,
    routingHeaders: [],
    format: () => cluster.format,
  });
  const handlers = [
    { name: "placeOrder", type: undefined, options: {}, metadata },
    { name: "cancel", type: undefined, options: {} },
  ];
  const services: ManifestService[] = [
    { name: "Orders", type: "service", options: {}, metadata: ofService, handlers },
  ];
  const versions = { minProtocolVersion: 5, maxProtocolVersion: 7, sdkVersion: "sdk/1" };
  const connection = { uri: "http://shop/", httpVersion: "h2", additionalHeaders: [] } as const;
  const discovered = { ...versions, protocolMode: "bidi-stream", services } as const;
  const choices = { metadata: {}, isForced: true, isBreakingAllowed: true };
  await registry.registerDeployment({ ...connection, ...choices, discovered }, false);

  const schema = () => registry.view();
  const stored = await ContractRegistry.open({
    ...common,
    onChange: (all) => registry.setContracts(all),
  });
  const contracts = new ContractService({ contracts: stored, schema, clock });
  const check = () => contracts.set(REQUEST, true);
  const set = () => stored.change(() => ({ contracts: [CONTRACT], result: undefined }));
  const cache = new HandlerCache(schema);
  const entry = () =>
    assertPresent(cache.handler(assertPresent(cache.service("Orders"), ""), "placeOrder"), "");
  const termsOf = (payload: Uint8Array, sentJson?: Uint8Array) => {
    const call = {
      target: entry().plainTarget,
      limitKey: undefined,
      headers: [],
      payload,
      sentJson,
    };
    return buildRetentionAndFlow(
      entry(),
      { ...call, wayIn: "contract" },
      { hasIdempotencyKey: false },
    );
  };
  /** The input that the handler gets when a gRPC client sends this message. */
  const overGrpc = (message: object) => {
    const method = stored.all()[0]?.methods().find("PlaceOrder");
    const forms = { isJson: true, isBinaryInside: false };
    return assertPresent(method, "").readRequest(json(message), forms).payload;
  };
  return { registry, contracts, check, set, entry, termsOf, overGrpc, unreadable, cluster };
}

async function withContract(metadata: Metadata, ofService?: Metadata) {
  const started = await start(metadata, ofService);
  await started.set();
  return started;
}

describe("a template", () => {
  test.each(["unit_price", "unitPrice", "price"])("finds %s in every spelling", async (name) => {
    const path = `{$.spares.my_key.${name}}`;
    const { termsOf, overGrpc } = await withContract({
      "stet.limit": `shop/{$.order_id}/${path}`,
      "stet.cost": `cents=${path}`,
      "stet.singleton": "join",
      "stet.group": `{$.orderId}${path}`,
    });
    const { flow } = termsOf(overGrpc({ orderId: "o1", spares: { my_key: { price: 45 } } }));

    expect(flow).toMatchObject({ limit: "shop/o1/45", cost: [["cents", 45]], group: {} });
    for (const line of [{ unit_price: 45 }, { unitPrice: "45" }, { price: "4.5e1" }]) {
      const spares = { my_key: line, myKey: { price: 1 } };
      expect(termsOf(json({ order_id: "o1", spares })).flow).toEqual(flow);
    }
  });

  test("takes the spelling that handlers get, if a call has several", async () => {
    const { termsOf } = await withContract({ "stet.limit": "{$.order_id}" });

    expect(termsOf(json({ order_id: "a", orderId: "b" })).flow?.limit).toBe("b");
    expect(termsOf(json({ orderId: "b", order_id: "a" })).flow?.limit).toBe("b");
    expect(termsOf(json({ orderId: null, order_id: "a" })).flow?.limit).toBe("_");
  });

  test.each([
    ["weight", {}, "_"],
    ["weight", { weight: 0 }, "_"],
    ["weight", { weight: "1.50" }, "1.5"],
    ["speed", { speed: 0 }, "_"],
    ["speed", { speed: 2 }, "SPEED_FAST"],
    ["lines", { lines: [] }, "_"],
    ["lines[0].is_free", { lines: [{ is_free: false }] }, "_"],
    ["lines[0].price", { lines: [{ price: "9007199254740993" }] }, "9007199254740993"],
    ["priority", {}, "_"],
    ["priority", { priority: 0 }, "0"],
    ["voucher_number", { voucher_number: 0 }, "0"],
    ["is_gift", { is_gift: false }, "false"],
    ["codes[0]", { codes: [0] }, "0"],
    ["discounts.a", { discounts: { a: 0 } }, "0"],
    ["extra.my_id", { extra: { my_id: 0, myId: 1 } }, "0"],
  ])("reads %s of %j as %s, over gRPC and as JSON", async (path, message, limit) => {
    const { termsOf, overGrpc, unreadable } = await withContract({ "stet.limit": `{$.${path}}` });

    expect(termsOf(overGrpc(message)).flow?.limit).toBe(limit);
    expect(termsOf(json(message)).flow?.limit).toBe(limit);
    expect(unreadable).toHaveLength(limit === "_" ? 2 : 0);
  });

  test.each([
    // The last columns say whether JSON and a binary message have a group.
    ["weight", { weight: 0 }, true, false],
    ["weight", { weight: "0.0" }, true, false],
    ["weight", {}, false, false],
    ["weight", { weight: null }, false, false],
    ["speed", { speed: 0 }, true, false],
    ["speed", { speed: "SPEED_UNSPECIFIED" }, true, false],
    ["speed", {}, false, false],
    ["lines[0].is_free", { lines: [{ isFree: false }] }, true, false],
    ["lines[0].isFree", { lines: [{ is_free: false }] }, true, false],
    ["lines[0].is_free", { lines: [{ count: 0 }] }, false, false],
    ["spares.a.price", { spares: { a: { unit_price: "0" } } }, true, false],
    ["priority", { priority: 0 }, true, true],
    ["priority", {}, false, false],
    ["is_gift", { is_gift: false }, true, true],
    ["order_id", { order_id: "" }, false, false],
    ["lines", { lines: [] }, false, false],
  ])("groups by %s of %j in JSON: %s, in binary: %s", async (path, message, inJson, inBinary) => {
    const metadata = { "stet.singleton": "join", "stet.group": `{$.${path}}` };
    const { termsOf, overGrpc } = await withContract(metadata);
    const id = termsOf(json(message)).flow?.group?.id;

    expect(id !== undefined).toBe(inJson);
    expect(termsOf(overGrpc(message), json(message)).flow?.group?.id).toBe(id);
    expect(termsOf(overGrpc(message), BINARY).flow?.group?.id).toBe(inBinary ? id : undefined);
  });

  test("takes a cost of 0, and reports it only if the field may be unset", async () => {
    const { termsOf, overGrpc, unreadable } = await withContract({
      "stet.cost": "grams={$.weight}, rush={$.priority}",
    });
    const zeros = { weight: 0, priority: 0 };
    const free = { flow: { cost: Object.entries({ grams: 0, rush: 0 }) }, problem: undefined };

    expect(termsOf(json(zeros))).toMatchObject(free);
    expect(termsOf(overGrpc(zeros), json(zeros))).toMatchObject(free);
    expect(unreadable).toEqual([]);
    expect(termsOf(overGrpc(zeros), BINARY)).toMatchObject(free);
    expect(unreadable).toEqual([expect.stringContaining("{$.weight} is 0 or not set")]);
    expect(termsOf(overGrpc({ weight: 3 }), BINARY).problem).toContain("{$.priority} is missing");
    expect(termsOf(json({ priority: 0 })).problem).toContain("{$.weight} is missing");
  });

  test("reads a result in both spellings, where 0 is an amount", async () => {
    const { entry } = await withContract({ "stet.used": "cents={$.total_cents}" });
    const usedBy = (result: object) =>
      readUsedUnits(entry().flow?.used ?? [], [json(result)], () => {});

    expect(usedBy({ totalCents: "7" })).toEqual([["cents", 7]]);
    expect(usedBy({ total_cents: 0 })).toEqual([["cents", 0]]);
    expect(usedBy({})).toEqual([]);
  });

  test("follows the contract from when it is set until it is removed", async () => {
    const { termsOf, set, contracts } = await start({ "stet.limit": "{$.order_id}/{$.more}" });
    const limit = () => termsOf(json({ orderId: "o1", more: 0 })).flow?.limit;

    expect(limit()).toBe("_/0");
    await set();
    expect(limit()).toBe("o1/0");
    await contracts.remove("Orders");
    expect(limit()).toBe("_/0");
  });

  test("of stet.about finds both spellings, and leaves out unset fields", async () => {
    const { registry, overGrpc } = await withContract({ "stet.about": "order_id, weight, speed" });
    const paths = businessFieldPathsOf(registry.view(), {
      service: "Orders",
      handler: "placeOrder",
    });
    const payloads = { input: overGrpc({ orderId: "o1" }), result: json(null) };

    expect(summarisePayloads(payloads, paths, { input: [], result: [] }).about).toEqual([
      { name: "order_id", value: "o1" },
    ]);
  });
});

describe("the check against the contract", () => {
  test.each([
    ["stet.limit", "{$.order_idd}", 'has no field "order_idd". The nearest is order_id'],
    ["stet.limit", "{$.lines.count}", '"lines" is a list. Write an index such as [0]'],
    ["stet.limit", "{$.due.seconds}", '"due" is a single value. End the path there'],
    ["stet.limit", "{$.lines[0].isFree}", "false counts as missing"],
    ["stet.cost", "cents={$.card}", "it is text. Name a field with a number"],
    ["stet.used", "cents={$.weight}", "name one of order_id, total_cents, placed_at, lines"],
    ["stet.about", "colour", 'has no field "colour"'],
  ])("names %s = %s in replies and in a notice", async (name, text, problem) => {
    const { registry, check, set } = await start({ [name]: text });
    const named = expect.stringContaining(problem);

    expect((await check()).remarks).toContainEqual(named);
    expect(findTemplateMismatches(registry.view())).toEqual([]);
    await set();
    const schema = registry.view();
    const reports = new ServiceMetadataReports(schema, undefined);
    expect(schema.latestRevisions().map((each) => reports.of(each).warnings)).toEqual([[named]]);
    expect(findTemplateMismatches(schema)).toEqual([{ service: "Orders", detail: named }]);
  });

  test("is silent about templates that fit", async () => {
    const { registry } = await withContract(
      {
        "stet.limit": "{$.speed}/{$.is_gift}/{$.extra.any.thing}",
        "stet.cost": "cents={$.discounts.a}",
        "stet.used": "cents={$.lines[0].unit_price}",
      },
      { "stet.about": "order.id, order_id" },
    );

    expect(findTemplateMismatches(registry.view())).toEqual([]);
  });
});

test("templates read a call as nodes of format 5 do, until the upgrade is finished", async () => {
  const { termsOf, cluster } = await withContract({ "stet.limit": "m/{$.weight}" });

  const limits = [5, 6].map((format) => {
    cluster.format = format;
    return termsOf(json({ weight: 0 })).flow?.limit;
  });

  expect(limits).toEqual(["m/0", "m/_"]);
});
