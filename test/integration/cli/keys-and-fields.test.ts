// Reruns under a key, and exact filters, in a scope of a node that encrypts its payloads.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { PATIENTLY } from "#fixtures/webhooks";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const mended = new Set<string>();
const charged: string[] = [];

function render(name: string): string {
  if (!mended.has(name)) throw new restate.TerminalError("the template is missing");
  return `invoice of ${name}`;
}

const onboard = restate.workflow({
  name: "Onboard",
  handlers: {
    run: async (context: restate.WorkflowContext, name: string) => {
      const runs = ((await context.get<number>("runs")) ?? 0) + 1;
      context.set("runs", runs);
      await context.run("charge", () => void charged.push(name));
      await context.promise<boolean>("charged").resolve(true);
      const payment = await context.promise<string>("payment");
      context.set("runs", runs + 1);
      // This fails, since the promise has a value, which a rerun must keep.
      await context
        .promise<string>("payment")
        .resolve("nothing")
        .catch(() => undefined);
      return [await context.run("render", () => render(name)), payment, runs];
    },
    pay: (context: restate.WorkflowSharedContext) =>
      context.promise<string>("payment").resolve("card"),
    charged: (context: restate.WorkflowSharedContext) => context.promise("charged").get(),
  },
});
const billing = restate.service({
  name: "Billing",
  handlers: {
    invoice: async (_context: restate.Context, name: string) => render(name),
    remind: restate.handlers.handler(
      { metadata: { "stet.about": "team" } },
      async (_context: restate.Context, _input: unknown) => {},
    ),
  },
});

/** By workflow key: the awakeable and the link that each run has sent out. */
const asked = new Map<string, { readonly id: string; readonly link: string }[]>();
const refund = restate.workflow({
  name: "Refund",
  handlers: {
    run: async (context: restate.WorkflowContext) => {
      context.set("receipt", context.rand.uuidv4());
      await context.run("check", () => {});
      const { id, promise } = context.awakeable<string>();
      context.set("approval", id);
      const { path: link } = await context.genericCall<object, { path: string }>({
        service: "stet.links",
        method: "resolve",
        parameter: { awakeable: id, from_body: true, expires_in: "1d" },
        inputSerde: restate.serde.json as never,
        outputSerde: restate.serde.json as never,
      });
      await context.run("ask", () => void asked.get(context.key)?.push({ id, link }));
      return await promise;
    },
  },
});

const services = [onboard, billing, refund];
const deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
let folder: string;
let node: NodeProcess;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "rerun-test-"));
  const file = join(folder, "master.key");
  writeFileSync(file, randomBytes(32).toString("base64"));
  await once(deployment.listen(0, "127.0.0.1"), "listening");
  node = await NodeProcess.start({ settings: { ENCRYPTION__MASTER_KEY_FILE: file } });
  await stet(`deployments register 127.0.0.1:${(deployment.address() as AddressInfo).port}`);
});

afterAll(async () => {
  await node?.dispose();
  deployment.close();
  rmSync(folder, { recursive: true, force: true });
});

const stet = (words: string) =>
  runCommand(`${words} --yes`, { variables: { RESTATE_ADMIN_URL: node.admin } });

async function post(url: string, input?: unknown, key?: string) {
  const headers = { "content-type": "application/json", ...(key && { "idempotency-key": key }) };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(input ?? {}) });
  const json = JSON.parse((await response.text()) || "null");
  const id: string = json?.invocationId ?? response.headers.get("x-restate-id");
  return { status: response.status, id, json };
}

const ingress = (path: string, input?: unknown, key?: string) =>
  post(`${node.ingress}/restate/scope/acme/${path}`, input, key);

async function listed(words: string): Promise<readonly string[]> {
  const response = await fetch(`${node.admin}/stet/invocations?show=${encodeURIComponent(words)}`);
  const { invocations } = (await response.json()) as { invocations: { id: string }[] };
  return invocations.map(({ id }) => id).sort();
}

describe("a workflow", () => {
  const resultOf = async (workflowKey: string) => {
    const run = { target: "workflow", workflowName: "Onboard", workflowKey, scope: "acme" };
    return (await post(`${node.ingress}/restate/attach`, run)).json;
  };

  async function failed(name: string): Promise<string> {
    await ingress(`call/Onboard/${name}/pay`);
    const { id } = await ingress(`call/Onboard/${name}/run`, name);
    await expect.poll(() => listed(`failed key:${name}`), PATIENTLY).toEqual([id]);
    mended.add(name);
    return id;
  }

  test.for([
    ["ada", "", 2],
    ["bob", "--step render", 1],
  ] as const)("that has failed runs again under its key %s %s", async ([name, flags, charges]) => {
    const id = await failed(name);

    const { printed } = await stet(`invocations rerun ${id} ${flags}`);

    expect(printed).toContain("runs again under its key");
    expect(await resultOf(name)).toEqual([`invoice of ${name}`, "card", 1]);
    expect(charged.filter((each) => each === name)).toHaveLength(charges);
    await expect.poll(() => listed(`succeeded key:${name} handler:run`), PATIENTLY).toEqual([id]);
  });

  test("does not keep steps whose state has changed", async () => {
    const { noted } = await stet(`invocations rerun ${await failed("cy")} --step charge`);

    expect(noted).toContain('"runs" was 1, and is now 2');
  });

  test("that was killed runs again, and never after its success", async () => {
    mended.add("di");
    const { id } = await ingress("send/Onboard/di/run", "di");
    await ingress("call/Onboard/di/charged");
    await stet(`invocations kill ${id}`);
    expect((await stet(`invocations restart-as-new ${id}`)).noted).toContain("invocations rerun");

    await stet(`invocations rerun ${id}`);
    await ingress("call/Onboard/di/pay");

    expect(await resultOf("di")).toEqual(["invoice of di", "card", 1]);
    const refused = { printed: "", noted: expect.stringContaining("It has succeeded") };
    expect(await stet(`invocations rerun ${id}`)).toMatchObject(refused);
    expect((await post(`${node.admin}/stet/invocations/${id}/rerun`)).status).toBe(422);
  });
});

describe("a workflow that was killed while it waited for an approval", () => {
  async function killed(key: string) {
    asked.set(key, []);
    const { id } = await ingress(`send/Refund/${key}/run`);
    const old = await request(id, key, 0);
    await stet(`invocations kill ${id}`);
    return { id, old };
  }

  async function request(id: string, key: string, index: number) {
    await expect.poll(() => asked.get(key)?.[index], PATIENTLY).toBeDefined();
    const sent = asked.get(key)?.[index] as { id: string; link: string };
    const view = async () => (await fetch(`${node.admin}/stet/invocations/${id}`)).json();
    await expect.poll(view, PATIENTLY).toMatchObject({ waiting_for: [{ awakeable: sent.id }] });
    return sent;
  }

  test.for([
    ["id", ""],
    ["link", "--step check --force"],
    ["command", ""],
  ] as const)("takes only the rerun's own answer, by %s %s", async ([way, flags]) => {
    const { id, old } = await killed(way);
    await stet(`invocations rerun ${id} ${flags}`);
    const own = await request(id, way, 1);
    const resolve = (awakeable: string, value: string) =>
      post(`${node.ingress}/restate/awakeables/${awakeable}/resolve`, value);

    expect((await resolve(old.id, "late")).status).toBe(202);
    expect((await post(`${node.ingress}${old.link}`, "late")).status).toBe(404);
    expect((await stet(`resolve ${old.id} "late"`)).noted).toContain("a rerun has replaced");
    if (way === "id") await resolve(own.id, "yes");
    else if (way === "link") await post(`${node.ingress}${own.link}`, "yes");
    else await stet(`resolve ${id} "yes"`);

    expect(await (await fetch(`${node.ingress}/restate/attach/${id}`)).json()).toBe("yes");
  });

  test("takes no answer from a link to a promise of the old run", async () => {
    const { id } = await killed("promised");
    const makeLink = async (): Promise<string> => {
      const target = { workflow: "Refund", key: "promised", scope: "acme", promise: "review" };
      return (await post(`${node.admin}/stet/links`, { action: "resolve", ...target })).json.path;
    };
    await stet(`invocations rerun ${id}`);
    await request(id, "promised", 1);
    const old = await makeLink();
    await stet(`invocations kill ${id}`);
    await stet(`invocations rerun ${id}`);
    await request(id, "promised", 2);

    expect((await post(`${node.ingress}${old}`)).status).toBe(404);
    expect((await post(`${node.ingress}${await makeLink()}`)).status).toBe(200);
  });

  test("passes a replay check after a rerun from a step", async () => {
    const { id } = await killed("replayed");
    await stet(`invocations rerun ${id} --step check --force`);
    await request(id, "replayed", 1);
    const url = `http://127.0.0.1:${(deployment.address() as AddressInfo).port}`;

    const checked = await runCommand(`replay --deployment ${url} --invocation ${id}`, {
      variables: { RESTATE_ADMIN_URL: node.admin },
    });

    expect(checked).toMatchObject({ exitCode: 0 });
  });

  test("is told what its kill has done to its sends", async () => {
    const { id } = await killed("warned");

    const { noted } = await stet(`invocations rerun ${id} --quiet`);

    expect(noted).toContain("kill also ends unfinished sends");
  });

  test("keeps no step that contains the old awakeable's id", async () => {
    const { id } = await killed("kept");

    // Step 4 is the write of the id, and step 5 makes the link.
    const { noted } = await stet(`invocations rerun ${id} --step 5 --force`);

    expect(noted).toContain("contains the id of one of its awakeables");
    await stet(`invocations rerun ${id} --step 4 --force`);
    await request(id, "kept", 1);
  });
});

describe("an idempotency key", () => {
  const invoice = (name: string) => ingress("call/Billing/invoice", name, name);

  test.for(["restart-as-new", "rerun"])("keeps its error after %s, which says so", async (verb) => {
    const { id } = await invoice(verb);
    mended.add(verb);

    const { noted } = await stet(`invocations ${verb} ${id} --quiet`);

    expect(noted).toContain("keeps giving the old result");
    expect(noted).not.toContain("kill");
    expect((await invoice(verb)).status).toBe(500);
  });

  test("gives the new result after a rerun with --keep-key, also a second one", async () => {
    const { id } = await invoice("eve");
    await stet(`invocations rerun ${id} --keep-key`);
    expect((await invoice("eve")).status).toBe(500);
    mended.add("eve");

    const { noted } = await stet(`invocations rerun ${id} --keep-key`);

    expect([noted, (await invoice("eve")).json]).toEqual(["", "invoice of eve"]);
  });

  test("that a call lacks gets no warning, and cannot be kept", async () => {
    const first = await invoice("flo");
    const { id } = (await post(`${node.admin}/stet/invocations/${first.id}/rerun`)).json;
    await expect.poll(() => listed(`failed id:${id}`), PATIENTLY).toEqual([id]);

    expect((await stet(`invocations restart-as-new ${id}`)).noted).toBe("");
    expect((await stet(`invocations rerun ${id} --keep-key`)).noted).toContain("no idempotency");
  });
});

describe("the word about:", () => {
  const remind = async (input: object) => (await ingress("send/Billing/remind?delay=1d", input)).id;

  test("cancels only the calls whose field has the whole value", async () => {
    const own = [
      await remind({ team: 4711 }),
      await remind({ text: "x".repeat(300_000), team: "4711" }),
    ];
    const others = [await remind({ team: 14711 }), await remind({ team: "Ab", seats: 4711 })];
    const without = await remind({ seats: 4711 });
    await expect.poll(() => listed("scheduled"), PATIENTLY).toHaveLength(5);
    expect(await listed("about:team=4711,ab")).toEqual(own.sort());
    expect(await listed("-about:team=4711")).toEqual(others.sort());
    expect(await listed("about:team=47")).toEqual([]);

    await stet("invocations cancel about:team=4711");

    await expect.poll(() => listed("scheduled"), PATIENTLY).toEqual([...others, without].sort());
  });

  test("counts more calls than one query reads, for a bulk operation", async () => {
    for (let i = 0; i < 11; i++)
      await Promise.all(Array.from({ length: 50 }, () => remind({ team: "many" })));
    const preview = { verb: "cancel", show: "about:team=many", dry_run: true };
    const count = async () => (await post(`${node.admin}/stet/operations`, preview)).json.matching;

    await expect.poll(count, PATIENTLY).toBe(550);
  });

  test.for([
    ["about:teem=1", 'no handler declares the field "teem"'],
    ["scheduled -about:team=", "needs a field and its value"],
    ["about:team=47*", "compares whole values"],
    ["input:4711", "write about:NAME=VALUE"],
  ])("is explained at a cancellation by %s", async ([word, text]) => {
    expect((await stet(`invocations cancel ${word}`)).noted).toContain(text);
  });
});
