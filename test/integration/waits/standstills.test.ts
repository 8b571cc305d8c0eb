// No call is stuck for another's sake. All tests share one real node, each with limits, scopes and
// services of its own.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { eventually } from "#fixtures/eventually";
import { Model, modelService, type Question } from "./model-services.ts";
import { OperatedNode } from "./operated-node.ts";

// These tests mostly wait, and start no process.
vi.setConfig({ maxConcurrency: 20 });

const node = new OperatedNode();
beforeAll(() => node.start());
afterAll(() => node.dispose());

/** It is about noon in this zone, so no day ends during a test. */
const NOON = `--time-zone Etc/GMT${signed(new Date().getUTCHours() - 12)}`;
const BOTH_WAYS = ["ask", "step"] as const;

function signed(hours: number): string {
  return hours < 0 ? `${hours}` : `+${hours}`;
}

type Handler = (typeof BOTH_WAYS)[number] | "buy";

/** Registers a model under the limit `name`. Its tenants have the scopes `name-TENANT`. */
async function openModel(name: string, service = name, model = new Model()) {
  await node.register(modelService(service, name, model));
  const send = (tenant: string, handler: Handler, prompt: string, more?: Partial<Question>) => {
    const question = { tenant: `${name}-${tenant}`, prompt, maxTokens: 4_000, ...more };
    return node.send(question.tenant, `${service}/${handler}`, question);
  };
  const call = async (...call: Parameters<typeof send>) =>
    (await node.resultsOf([await send(...call)]))[0];
  return { model, send, call };
}

function times<T>(length: number, make: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length }, (_, index) => make(index)));
}

const about = (prompt: string) => expect.objectContaining({ text: `about ${prompt}` });

/** A scope with 5 slots and a model with 2, which another tenant holds until `letGo("first")`. */
async function openSharedModel(name: string) {
  await node.stet(`rules set ${name} --concurrency 2`);
  await node.stet(`rules set ${name}-acme --concurrency 5`);
  const opened = await openModel(name);
  const fill = async () => {
    opened.model.hold("first");
    await times(2, () => opened.send("bob", "ask", "first"));
    await opened.model.whenAsked("first", 2);
  };
  return { ...opened, fill };
}

/**
 * Queues 40 calls of one tenant. The first two wait for permits, and calls with `stet.limit` then
 * want all slots of the scope.
 */
async function queueMix(name: string) {
  const opened = await openSharedModel(name);
  await opened.fill();
  const ids = await times(2, () => opened.send("acme", "step", "mix"));
  await node.whenWaiting(name, 2);
  for (let i = 0; i < 38; i++) {
    ids.push(await opened.send("acme", i >= 5 && i % 3 === 0 ? "step" : "ask", "mix"));
  }
  // Further calls join these as the first leases end.
  await eventually(async () => {
    expect((await node.usageOf(name))?.waiting).toBeGreaterThanOrEqual(7);
  });
  return { ...opened, ids };
}

describe.concurrent("permits and stet.limit in one scope", () => {
  test("all run, and so do the calls of other tenants", async () => {
    const { model, call, ids } = await queueMix("mix");

    model.letGo("first");

    expect(await node.resultsOf(ids)).toEqual(Array(40).fill(about("mix")));
    expect(await call("ada", "ask", "other")).toEqual(about("other"));
    expect([model.countOf("mix"), model.concurrencyMax]).toEqual([40, 2]);
  });

  test("all run when paused handlers with permits are resumed among them", async () => {
    const { model, send, fill } = await openSharedModel("resumed");
    model.failing.add("paused");
    const paused = await times(2, () => send("acme", "step", "paused"));
    await model.whenAsked("paused", 4);
    for (const id of paused) await node.stet(`invocations pause ${id}`);
    for (const id of paused) await node.whenPaused(id);
    model.failing.clear();
    await fill();
    for (const id of paused) await node.stet(`invocations resume ${id}`);
    await node.whenWaiting("resumed", 2);
    const others = await times(8, () => send("acme", "ask", "new"));

    model.letGo("first");

    expect(await node.resultsOf(paused)).toEqual(Array(2).fill(about("paused")));
    expect(await node.resultsOf(others)).toEqual(Array(8).fill(about("new")));
    expect(model.concurrencyMax).toBe(2);
  });
});

describe.concurrent("a budget for each tenant", () => {
  test("that retries have spent keeps no permit from other tenants", async () => {
    await node.stet("rules set spent --concurrency 2");
    await node.stet(`rules set spent/* --budget 16000tokens/1d ${NOON}`);
    const { model, send, call } = await openModel("spent");
    model.failing.add("broken");
    model.hold("good");
    const broken = await times(2, () => send("acme", "step", "broken"));
    await node.whenWaiting("spent/*", 2);

    const good = await times(2, () => send("ada", "step", "good"));

    await model.whenAsked("good", 2);
    model.letGo("good");
    expect(await node.resultsOf(good)).toEqual([about("good"), about("good")]);
    expect(await call("bob", "ask", "other")).toEqual(about("other"));
    expect(model.countOf("broken")).toBe(4);
    model.failing.clear();
    await node.stet("rules set spent/* --budget 24000tokens/1d");
    expect(await node.resultsOf(broken)).toEqual([about("broken"), about("broken")]);
  });

  test.each(BOTH_WAYS)("lets small calls of %s pass one that does not fit", async (handler) => {
    const name = `large_${handler}`;
    await node.stet(`rules set ${name}/* --budget 1000000tokens/1d ${NOON}`);
    const { model, send, call } = await openModel(name);
    await call("acme", handler, "small", { maxTokens: 100 });
    const large = await send("acme", handler, "large", { maxTokens: 1_000_000 });
    await node.whenWaiting(`${name}/*`, 1);

    const small = await times(5, () => call("acme", handler, "small", { maxTokens: 100 }));

    expect(small).toEqual(Array(5).fill(about("small")));
    expect(model.countOf("large")).toBe(0);
    await node.stet(`rules set ${name}/* --budget 2000000tokens/1d`);
    expect(await node.resultsOf([large])).toEqual([about("large")]);
  });

  test("that is spent leaves the tenant's scope free to buy more", async () => {
    await node.stet("rules set broke-acme --concurrency 5");
    await node.stet(`rules set broke/* --budget 4000tokens/1d ${NOON}`);
    const { model, send, call } = await openModel("broke");
    await call("acme", "ask", "all");
    const waiting = await times(8, () => send("acme", "ask", "more"));
    await node.whenWaiting("broke/*", 5);

    expect(await call("acme", "buy", "")).toBe("bought");

    expect(model.countOf("more")).toBe(0);
    await node.stet("rules set broke/* --budget 36000tokens/1d");
    expect(await node.resultsOf(waiting)).toEqual(Array(8).fill(about("more")));
  });
});

describe.concurrent("a handler that stops waiting", () => {
  test.each([
    { why: "cancelled", code: 409, maxWait: undefined },
    { why: "timed_out", code: 429, maxWait: "1s" },
  ])("in acquire, $why, leaves the permit to the next", async ({ why, code, maxWait }) => {
    await node.stet(`rules set ${why} --concurrency 1`);
    const { model, send, call } = await openModel(why);
    const cleanup = `cleanup after ${code}`;
    for (const prompt of ["first", cleanup]) model.hold(prompt);
    await send("bob", "step", "first");
    await model.whenAsked("first");
    const leaving = await send("acme", "step", "never", maxWait === undefined ? {} : { maxWait });

    if (maxWait === undefined) {
      await node.whenWaiting(why, 1);
      await node.stet(`invocations cancel ${leaving}`);
    }

    await model.whenAsked(cleanup);
    model.letGo("first");
    // The handler is still cleaning up, so its end cannot have freed the permit.
    expect(await call("acme", "step", "next")).toEqual(about("next"));
    model.letGo(cleanup);
    expect(await node.outcomeOf(leaving)).toMatchObject({ status: code });
    expect(model.requests).toEqual(["first", cleanup, "next"]);
  });

  test.each(BOTH_WAYS)("in a retry of %s for its budget, cancelled, cleans up", async (handler) => {
    const name = `retry_${handler}`;
    await node.stet(`rules set ${name}/* --budget 8000tokens/1d ${NOON}`);
    const { model, send } = await openModel(name);
    model.failing.add("broken");
    const id = await send("acme", handler, "broken");
    await node.whenWaiting(`${name}/*`, 1);

    await node.stet(`invocations cancel ${id}`);

    expect(await node.outcomeOf(id)).toMatchObject({ status: 409 });
    expect(model.countOf("cleanup after 409")).toBe(1);
  });
});

describe.concurrent("a rate that is added during an incident", () => {
  function mailer(name: string, model: Model, metadata: Record<string, string>) {
    const deliver = (context: restate.Context, prompt: string) =>
      context.run("deliver", () => model.ask({ prompt, maxTokens: 0 }));
    return restate.service({ name, metadata, handlers: { deliver } });
  }

  test.each(["patch", "registration"])("by a %s holds calls that retry", async (way) => {
    const [name, model] = [`Mail_${way}`, new Model()];
    const setRate = (rate: string) =>
      way === "patch"
        ? node.stet(`services config patch ${name} --rate ${rate}`)
        : node.register(mailer(name, model, { "stet.rate": rate }));
    await node.register(mailer(name, model, {}));
    const prompts = ["a", "b", "c"];
    for (const prompt of prompts) model.failing.add(prompt);
    const ids = await times(3, (i) => node.send(undefined, `${name}/deliver`, prompts[i]));
    for (const prompt of prompts) await model.whenAsked(prompt, 2);

    await setRate("1/1h");

    await node.whenWaiting(name, 3);
    expect(await node.usageOf(name)).toMatchObject({ amounts: [{ name: "1/1h", used: 1 }] });
    const requestsBefore = model.requests.length;
    model.failing.clear();
    await setRate("100/1s");
    expect(await node.resultsOf(ids)).toEqual(prompts.map(about));
    expect(model.requests.length).toBe(requestsBefore + 3);
  });
});

// The tests below stop the node, so they run alone.

test.each(["SIGTERM", "SIGKILL"] as const)(
  "after a restart by %s, running calls finish on a spent budget, and queued calls run",
  async (signal) => {
    await node.stet(`rules set ${signal}/* --budget 8000tokens/1d ${NOON}`);
    const { model, send } = await openModel(signal);
    model.hold("running");
    const running = await times(2, (i) => send("acme", BOTH_WAYS[i] as Handler, "running"));
    await model.whenAsked("running", 2);
    const mix = await queueMix(`mix_${signal}`);

    await node.restart(signal);

    model.letGo("running");
    mix.model.letGo("first");
    expect(await node.resultsOf(running)).toEqual([about("running"), about("running")]);
    expect(await node.resultsOf(mix.ids)).toEqual(Array(40).fill(about("mix")));
    await send("acme", "ask", "over budget");
    await node.whenWaiting(`${signal}/*`, 1);
    expect(model.countOf("over budget")).toBe(0);
  },
);

test("after a restore, a released service gets the slots that a held one had", async () => {
  await node.stet("rules set restored --concurrency 2");
  const held = await openModel("restored", "Held");
  const released = await openModel("restored", "Released");
  held.model.hold("running");
  const heldIds = await times(2, (i) => held.send("acme", BOTH_WAYS[i] as Handler, "running"));
  await held.model.whenAsked("running", 2);
  heldIds.push(
    ...(await times(4, (i) => held.send("acme", BOTH_WAYS[i % 2] as Handler, "queued"))),
  );
  await node.whenWaiting("restored", 4);
  const queued = await times(2, (i) => released.send("acme", BOTH_WAYS[i] as Handler, "queued"));
  await node.whenWaiting("restored", 6);
  await node.restorePaused();
  held.model.letGo("running");

  await node.stet("cluster release Released");

  expect(await node.resultsOf(queued)).toEqual([about("queued"), about("queued")]);
  expect(await released.call("acme", "ask", "fresh")).toEqual(about("fresh"));
  expect(held.model.requests).toEqual(["running", "running"]);
  await node.stet("cluster release");
  expect(await node.resultsOf(heldIds)).toEqual([
    ...Array(2).fill(about("running")),
    ...Array(4).fill(about("queued")),
  ]);
});
