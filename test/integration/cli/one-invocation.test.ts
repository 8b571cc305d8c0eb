// Commands that look into one invocation and repair it, against a node with handlers of the SDK.
import { once } from "node:events";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import type { InvocationList } from "#core/api-types/lists";
import type { CriticalPathStep, HandlerStepStats, StateHistory } from "#core/api-types/views";
import { chat } from "#fixtures/chat-service";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";
import { describeStreams, tailAcrossRestart } from "./stream-cases.ts";

/** The steps that have run, and the awakeables that were made. */
const done: string[] = [];
const awakeables: string[] = [];
let flakyTries = 0;

const bank = restate.service({
  name: "Bank",
  handlers: {
    pay: (context: restate.Context) => context.run("wire", () => sleep(300)),
    refund: async (context: restate.Context) => {
      const receipt = await context.run<string>("call bank", () => {
        throw new Error("connection refused");
      });
      return `refunded: ${receipt}`;
    },
  },
});
const shop = restate.service({
  name: "Shop",
  handlers: {
    order: async (context: restate.Context) => {
      await context.serviceClient(bank).pay();
    },
    price: async (context: restate.Context, count: number) => {
      const each = await context.run("look up", () => done.push("look up") && 10);
      const tax = await context.run("tax", () => done.push("tax") && 1);
      return `${count * each + tax} for ${context.request().headers.get("x-user")}`;
    },
    describe: async (context: restate.Context, input: unknown) => {
      const { headers } = context.request();
      return [input, headers.get("content-type"), headers.get("content-length") ?? null];
    },
    bytes: restate.handlers.handler(
      { input: restate.serde.binary, output: restate.serde.binary },
      async (_context: restate.Context, input: Uint8Array) => input,
    ),
    flaky: (context: restate.Context) =>
      context.run("shake", () => (++flakyTries < 3 ? Promise.reject(new Error("not yet")) : "ok")),
    ask: async (context: restate.Context) => {
      const both = [context.awakeable<string>(), context.awakeable<string>()];
      await context.run("tell", () => awakeables.push(...both.map(({ id }) => id)));
      return `${await both[0]?.promise} ${await both[1]?.promise.catch(({ message }) => message)}`;
    },
  },
});
const basket = restate.object({
  name: "Basket",
  handlers: {
    add: async (context: restate.ObjectContext, count: number) => {
      context.set("size", ((await context.get<number>("size")) ?? 0) + count);
    },
    name: async (context: restate.ObjectContext, owner: string) => context.set("owner", owner),
    hold: (context: restate.ObjectContext) => context.sleep({ hours: 1 }),
  },
});

let deployment: Http2Server;
let node: NodeProcess;
let uri: string;

beforeAll(async () => {
  const services = [bank, shop, basket, chat];
  deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await once(deployment.listen(0, "127.0.0.1"), "listening");
  uri = `http://127.0.0.1:${(deployment.address() as AddressInfo).port}`;
  node = await NodeProcess.start({
    settings: {
      DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "20ms",
      INGRESS__REQUEST_SIZE_LIMIT: "64KiB",
    },
  });
  expect(await stet(`deployments register ${uri} --yes`)).toMatchObject({ exitCode: 0 });
}, 120_000);

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
});

const stet = (words: string) => runCommand(words, { variables: { RESTATE_ADMIN_URL: node.admin } });
async function json<T = { readonly id: string }>(words: string): Promise<T> {
  const { exitCode, printed, noted } = await stet(`${words} --json`);
  expect(exitCode, `${printed}${noted}`).toBe(0);
  return JSON.parse(printed);
}

function resultOf(id: string): Promise<unknown> {
  return eventually(async () => {
    type Described = { readonly status: string; readonly result?: unknown };
    const { status, result } = await json<Described>(`invocations describe ${id} --payloads`);
    expect(status).toBe("completed");
    return result;
  });
}

async function sql(query: string): Promise<unknown> {
  const headers = { "content-type": "application/json", accept: "application/json" };
  const body = JSON.stringify({ query });
  const answer = await fetch(`${node.admin}/query`, { method: "POST", headers, body });
  return ((await answer.json()) as { readonly rows: unknown }).rows;
}

describe("rerun", () => {
  let id: string;
  beforeAll(async () => {
    ({ id } = await json("call Shop/price 2 -H x-user:ada"));
  });

  test("describe and the list show the size of the journal", async () => {
    const { printed } = await stet(`invocations describe ${id}`);
    const [stored] = (await sql(
      `SELECT count(*) AS length FROM sys_journal WHERE id = '${id}'`,
    )) as { length: number }[];
    const described = await json<{ journal_bytes: number }>(`invocations describe ${id}`);
    // A list answers with what the index has after a second, but this statement waits for it.
    await sql("SELECT count(*) FROM sys_invocation");
    const answer = await fetch(`${node.admin}/stet/invocations?sort=journal`);
    const { invocations } = (await answer.json()) as InvocationList;

    expect(printed).toMatch(new RegExp(`journal +${stored?.length} entries, \\d+ B`));
    expect(invocations.find((each) => each.id === id)).toMatchObject({
      journal_length: stored?.length,
      journal_bytes: described.journal_bytes,
    });
  });

  test.each([
    ["--input 3", "31 for ada", ["look up", "tax"]],
    ["--step tax", "21 for ada", ["tax"]],
    ["--step tax --input 5", "51 for ada", ["tax"]],
    ["--step 1 --result 100", "201 for ada", ["tax"]],
    ["--step tax --result 0 --input 1", "10 for ada", []],
  ])("%s ends with %s, and runs %j", async (options, result, steps) => {
    done.length = 0;

    const again = await json(`invocations rerun ${id} ${options} --yes`);

    expect([await resultOf(again.id), done]).toEqual([result, steps]);
  });

  test.each([
    ["--step nothing", 'there is no step "nothing"'],
    ["--step 0 --result 1", "runs, calls and signals take a result, but this is input"],
    ["--result 1", "Name the step"],
    ["--content-type text/xml", "describes a new input"],
  ])("%s is refused", async (options, why) => {
    const { exitCode, noted } = await stet(`invocations rerun ${id} ${options} --yes`);

    expect([exitCode, noted]).toEqual([2, expect.stringContaining(why)]);
  });

  test("replay checks only the invocation that is named", async () => {
    const report = await json(`replay --deployment ${uri} --invocation ${id}`);

    expect(report).toMatchObject({ calls: 1, failures: 0 });
  });
});

describe("inputs follow the rules of the ingress", () => {
  const LARGE = `"${"x".repeat(64 * 1024)}"`;
  let id: string;
  beforeAll(async () => {
    ({ id } = await json("call Shop/describe -H content-length:0"));
  });

  test("a rerun describes its new input in the headers", async () => {
    const again = await json(`invocations rerun ${id} --input 12 --yes`);

    expect(await resultOf(again.id)).toEqual([12, "application/json", null]);
  });

  test.each([
    ["call Shop/describe LARGE", "PAYLOAD_TOO_LARGE"],
    ["call Shop/describe 1 -H Content-Type:text/xml", "INPUT_REFUSED"],
    ["invocations rerun ID --input LARGE", "PAYLOAD_TOO_LARGE"],
    ["invocations rerun ID --input 1 --content-type text/xml", "INPUT_REFUSED"],
    ["resolve ID LARGE", "PAYLOAD_TOO_LARGE"],
  ])("%s is refused with %s", async (words, code) => {
    const { noted } = await stet(`${words.replace("ID", id).replace("LARGE", LARGE)} --yes`);

    expect(noted).toContain(code);
  });

  test("JSON is read as editors save it, and other files go there and back unchanged", async () => {
    const [file, output] = [join(node.folder, "input"), join(node.folder, "output")];
    await writeFile(file, Buffer.from('\ufeff"é"\r\n', "utf16le"));

    const called = await json(`call Shop/describe --file ${file}`);
    await json(`call Shop/bytes --file ${file} --output ${output}`);

    expect(called).toMatchObject({ result: ["é", "application/json", null] });
    expect(await readFile(output)).toEqual(await readFile(file));
    const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
    await stet(`call Shop/bytes --file ${file} --output -`);
    const written = write.mock.calls.map(([bytes]) => Buffer.from(bytes));
    write.mockRestore();
    expect(written).toEqual([await readFile(file)]);
  });
});

test("a list gets the payloads of all its rows with one request", async () => {
  for (const owner of ["1", "2", "3"]) await json(`call Basket/listed/name ${owner}`);

  const { printed, noted } = await stet("invocations list --all --key listed --json --verbose");

  expect(JSON.parse(printed).invocations).toMatchObject([3, 2, 1].map((input) => ({ input })));
  expect(noted.match(/payloads|result/g)).toEqual(["payloads"]);
});

test("a failing step gets its result, once", async () => {
  const { id } = await json("call Bank/refund --send");
  await eventually(() => json('resolve Bank/refund "r-1" --step 1 --yes'));

  expect(await resultOf(id)).toBe("refunded: r-1");
  expect((await stet(`resolve ${id} "r-2" --step 1 --yes`)).noted).toContain("has ended");
});

test("awakeables are resolved and rejected by their ids, each once", async () => {
  const { id } = await json("call Shop/ask --send");
  await eventually(() => expect(awakeables).toHaveLength(2));
  const [first, second] = awakeables;

  await json(`resolve ${first} "yes" --yes`);
  const twice = await stet(`resolve ${first} "no" --yes`);
  await json(`reject ${second} late --yes`);

  expect(twice).toMatchObject({ exitCode: 1, noted: expect.stringContaining("has a result") });
  expect(await resultOf(id)).toBe("yes late");
});

test("the state before an invocation follows from its journal and those of others", async () => {
  const { id: named } = await json('call Basket/7/name "ada"');
  await json("call Basket/7/add 2");
  const { id } = await json("call Basket/7/add 3");
  await json('call Basket/7/name "bob"');

  const { before, changes } = await eventually(async () => {
    const history = await json<StateHistory>(`state before ${id}`);
    expect(history.before[0]?.source).not.toBe("unknown");
    return history;
  });

  expect({ before, changes }).toMatchObject({
    before: [
      { name: "owner", value: { text: '"ada"' }, source: "earlier", invocation: named },
      { name: "size", value: { text: "2" }, source: "read", invocation: id },
    ],
    changes: [{ name: "size", value: { text: "5" } }],
  });
  expect((await stet(`state before ${named}`)).printed).toMatch(/owner +\(unknown\) +"ada"/);
});

test("the holder of a key says how many wait", async () => {
  const { id } = await json("call Basket/8/hold --send");
  await json("call Basket/8/add 1 --send");
  await json("call Basket/8/add 1 --send");

  const { printed } = await stet(`invocations timing ${id}`);

  expect(printed).toContain("It holds its key: 2 others wait.");
});

test("the critical path goes through calls, and handlers have their steps", async () => {
  const { id } = await json("call Shop/order");

  const { path } = await json<{ readonly path: readonly CriticalPathStep[] }>(
    `invocations timing ${id}`,
  );
  const { steps } = await eventually(async () => {
    const found = await json<HandlerStepStats>("services timing Bank/pay");
    expect(found.sampled).toBe(1);
    return found;
  });

  expect(path.filter(({ index }) => index !== null)).toMatchObject([
    { depth: 0, kind: "call", name: "Bank / pay" },
    { depth: 1, kind: "run", name: "wire" },
  ]);
  expect(steps.filter(({ kind }) => kind === "run")).toMatchObject([{ name: "wire", count: 1 }]);
});

test("SQL has steps with their attempts, and payloads as text", async () => {
  const { id } = await json("call Shop/flaky");

  const steps = await sql(`SELECT index, kind, name, status, attempts,
    duration = ended_at - started_at AS adds_up FROM sys_step WHERE id = '${id}' AND kind = 'run'`);
  const payloads = await sql(`SELECT index, payload_utf8 FROM sys_journal
    WHERE id = '${id}' AND payload_utf8 LIKE '%ok%' ORDER BY index`);

  expect(steps).toEqual([
    { index: 1, kind: "run", name: "shake", status: "succeeded", attempts: 3, adds_up: true },
  ]);
  expect(payloads).toEqual([2, 3].map((index) => ({ index, payload_utf8: '"ok"' })));
});

describeStreams(() => node);

// The last test: it restarts the node.
test("a restart without search removes the index with payloads, and a tail survives it", async () => {
  const indexFiles = async () =>
    (await readdir(node.folder, { recursive: true })).filter((name) => /sql.*\.db$/.test(name));
  await json("call Basket/secret/name 4711");
  expect((await stet("search 4711")).printed).toContain("Basket/secret");
  const checkTail = await tailAcrossRestart();
  await node.end();
  expect(await indexFiles()).not.toEqual([]);

  node.spawn({ ADMIN__DISABLE_PAYLOAD_SEARCH: "true" });
  await node.whenReady();

  expect(await indexFiles()).toEqual([]);
  expect((await stet("search 4711")).noted).toContain("admin.disable-payload-search");
  await checkTail();
}, 120_000);
