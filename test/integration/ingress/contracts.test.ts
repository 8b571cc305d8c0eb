// Clients of a contract call handlers that know nothing of protobuf. Needs the built server.
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer, type Http2Server } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import {
  createFileRegistry,
  type DescService,
  fromBinary,
  fromJson,
  type JsonValue,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import { FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { Client, credentials, type ServiceError } from "@grpc/grpc-js";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { DESCRIPTOR_SET } from "#fixtures/contracts/descriptor-set";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";

const STET = fileURLToPath(new URL("../../../src/cli/launcher.js", import.meta.url));
const SET_FILE = fileURLToPath(new URL("../../fixtures/contracts/all.binpb", import.meta.url));
const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, DESCRIPTOR_SET));

const seen: unknown[] = [];
const orders = restate.object({
  name: "Orders",
  handlers: {
    placeOrder: async ({ key }: restate.ObjectContext, request: object) => {
      seen.push(request);
      return { orderId: key, totalCents: "9007199254740993", lines: [{ product: "tea" }] };
    },
    cancel: async ({ key }: restate.ObjectContext): Promise<void> => {
      if (key !== "o1") throw new restate.TerminalError("no such order", { errorCode: 404 });
    },
  },
});
const prices = restate.service({
  name: "Prices",
  handlers: { quote: async (_: restate.Context, product: string) => product.length / 2 },
});

let nodes: readonly NodeProcess[] = [];
let handlers: Http2Server;
const folder = mkdtempSync(join(tmpdir(), "contracts-"));

beforeAll(async () => {
  const [port = 0, ...ports] = await findFreePorts(7);
  const services = [orders, prices];
  handlers = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await new Promise<void>((resolve) => handlers.listen(port, "127.0.0.1", resolve));
  const contracts = join(folder, "contracts");
  mkdirSync(contracts);
  copyFileSync(SET_FILE, join(contracts, "Prices.binpb"));
  const seeds = [ports[2], ports[5]].map((each) => `http://127.0.0.1:${each}`);
  const starting = seeds.map((_, index) =>
    NodeProcess.start({
      name: `n${index + 1}`,
      folder,
      ports: ports.slice(3 * index, 3 * index + 3),
      startsUnready: true,
      settings: {
        AUTO_PROVISION: String(index === 0),
        METADATA_CLIENT__ADDRESSES: JSON.stringify(seeds),
        ...(index === 0 ? { INGRESS__CONTRACTS_DIR: contracts } : {}),
      },
    }),
  );
  nodes = await Promise.all(starting);
  await Promise.all(nodes.map((node) => node.whenReady()));
  const deployment = await fetch(`${nodes[0]?.admin}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri: `http://127.0.0.1:${port}` }),
  });
  expect(deployment.status).toBe(201);
});

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.dispose()));
  handlers?.close();
  rmSync(folder, { recursive: true, force: true });
});

/** Sends protobuf, as generated clients do; resolves with the answer as JSON. */
async function call(node: NodeProcess | undefined, method: string, request: JsonValue) {
  const [service = "", name] = method.split("/");
  const { methods } = registry.getService(service) as DescService;
  const { input, output } = methods.find((each) => each.name === name) as (typeof methods)[0];
  const client = new Client(new URL(node?.ingress ?? "").host, credentials.createInsecure());
  const encode = (json: JsonValue) => Buffer.from(toBinary(input, fromJson(input, json)));
  const decode = (bytes: Buffer) => toJson(output, fromBinary(output, bytes));
  try {
    return await new Promise<unknown>((resolve, reject) => {
      client.makeUnaryRequest(`/${method}`, encode, decode, request, (error, answer) =>
        error === null ? resolve(answer) : reject(error),
      );
    });
  } finally {
    client.close();
  }
}

const codeOf = (calling: Promise<unknown>) => calling.catch(({ code }: ServiceError) => code);

test("a contract serves generated clients at every node, also after a restart", async () => {
  const [first, second] = nodes;
  const words = ["contracts", "set", "Orders", SET_FILE, "--address", first?.node ?? ""];
  const { stdout } = await promisify(execFile)(STET, words);
  expect(stdout).toContain("PlaceOrder");
  const place = () =>
    call(second, "acme.shop.v1.Orders/PlaceOrder", { orderId: "o1", card: "visa" });

  await expect.poll(() => codeOf(place())).toMatchObject({ totalCents: "9007199254740993" });
  expect(await place()).toEqual({
    orderId: "o1",
    totalCents: "9007199254740993",
    lines: [{ product: "tea" }],
  });
  expect(seen.at(-1)).toMatchObject({ orderId: "o1", card: "visa", lines: [] });

  await second?.end("SIGKILL");
  second?.spawn();
  await second?.whenReady();
  const cancel = (id: string) => call(second, "acme.shop.v1.Orders/Cancel", { order: { id } });
  expect(await cancel("o1")).toEqual({});
  expect(await codeOf(cancel("o2"))).toBe(5);
});

test("a folder of a node has contracts for all", async () => {
  const quote = () => codeOf(call(nodes[1], "acme.shop.v1.Prices/Quote", "green tea"));

  await expect.poll(quote).toBe(4.5);
});

test("templates read the calls by the contract, and a wrong one is named", async () => {
  const [first] = nodes;
  const patch = async (...words: string[]) => {
    const all = [
      "services",
      "config",
      "patch",
      "Orders",
      ...words,
      "--yes",
      "--admin",
      first?.admin ?? "",
    ];
    const { stdout, stderr } = await promisify(execFile)(STET, all);
    return stdout + stderr;
  };
  const place = (lines: JsonValue) =>
    codeOf(call(first, "acme.shop.v1.Orders/PlaceOrder", { orderId: "o1", lines }));
  const health = async () => (await fetch(`${first?.admin}/stet/cluster`)).text();

  const said = await patch("--cost", "items={$.lines[0].count}", "--limit", "shop/{$.order_idd}");

  expect(said).toContain('has no field "order_idd". The nearest is order_id');
  await expect.poll(health).toContain("does not fit the contract");
  expect(await place([])).toBe(3);
  expect(await place([{ product: "tea", count: 0 }])).toMatchObject({ orderId: "o1" });
  expect(await place([{ product: "tea", count: 2 }])).toMatchObject({ orderId: "o1" });
});
