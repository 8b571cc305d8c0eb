// One table of jobs runs through each way to serve them. Needs `make build`.
import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import * as stet from "#libraries/handlers/index";
import { connect } from "#libraries/page/index";
import { DIAL_IN_SECRET, type Site, WAYS } from "./ways-to-serve.ts";

type Note = (event: string) => number;

interface Row {
  /** `note` returns how often the event has happened. */
  job(context: stet.ObjectContext, note: Note): Promise<unknown>;
  /** The operator does this once the job has noted an event. */
  readonly operator?: "cancel" | "kill";
  readonly result: unknown;
  readonly events: readonly string[];
}

const sessions = new AsyncLocalStorage<string>();
const fail = (): never => {
  throw new RangeError("down", { cause: new Error("refused") });
};
const DOWN = "500 down\nCaused by: Error: refused";
const threeErrors = (step: string) =>
  [1, 2, "3 final"].map((at) => `${step} ${at}: RangeError: down`);
const waitLong: Row["job"] = async (context, note) => {
  await context.step("begin", () => note("began"));
  await context.sleep({ days: 1 });
};

const TABLE: Record<string, Row> = {
  "a job without steps runs three times, and not again for the steps of onFailure": {
    job: async (_, note) => note("ran") && fail(),
    result: DOWN,
    events: [...threeErrors("code").flatMap((error) => ["ran", error]), `onFailure ${DOWN}`],
  },
  "a job that succeeds in its last attempt has no onFailure": {
    job: async (_, note) => (note("ran") < 3 ? fail() : "done"),
    result: "done",
    events: ["ran", "code 1: RangeError: down", "ran", "code 2: RangeError: down", "ran"],
  },
  "the code after a step is bounded, and the step runs once": {
    job: (context, note) => context.step("first", () => note("ran")).then(fail),
    result: DOWN,
    events: ["ran", ...threeErrors("code"), `onFailure ${DOWN}`],
  },
  "code that fails in a replay is bounded": {
    async job(context, note) {
      if (events.has(context.request().id)) fail();
      await context.step("first", () => note("ran"));
      fail();
    },
    result: DOWN,
    events: ["ran", ...threeErrors("code"), `onFailure ${DOWN}`],
  },
  "the last failure of a step is reported once": {
    job: (context) => context.step("post", fail),
    result: DOWN,
    events: [...threeErrors("post"), `onFailure ${DOWN}`],
  },
  "a streamed step is bounded": {
    job: (context) => context.stream(context.key).run("write", fail),
    result: DOWN,
    events: [...threeErrors("write"), `onFailure ${DOWN}`],
  },
  "each plain run has attempts of its own": {
    async job(context, note) {
      await context.run("first", () => note("ran") > 1 || fail());
      await context.run("second", fail);
    },
    result: DOWN,
    events: [
      "ran",
      "first 1: RangeError: down",
      "ran",
      ...threeErrors("second"),
      `onFailure ${DOWN}`,
    ],
  },
  "the delivery of a callback is bounded": {
    job: (context) => context.callback({ timeout: { days: 1 }, send: fail }),
    result: DOWN,
    events: [...threeErrors("send the callback's URL"), `onFailure ${DOWN}`],
  },
  "a step's own bound wins, and a catch gets its error": {
    job: (context) => context.step("post", fail, { maxRetryAttempts: 1 }).catch(() => "caught"),
    result: "caught",
    events: ["post 1 final: RangeError: down"],
  },
  "a terminal error beside a sleep starts onFailure without a retry": {
    async job(context) {
      await Promise.race([context.sleep({ days: 1 }), context.step("fast", () => 1)]);
      throw new stet.TerminalError("declined", { errorCode: 402 });
    },
    result: "402 declined",
    events: ["code 1 final: TerminalError: declined", "onFailure 402 declined"],
  },
  "a result that cannot be recorded does not repeat the job": {
    job: async (_, note) => note("ran") && { toJSON: fail },
    result: "500 The result of the handler cannot be recorded: down",
    events: [
      "ran",
      "code 1 final: TerminalError: The result of the handler cannot be recorded: down",
      "onFailure 500 The result of the handler cannot be recorded: down",
    ],
  },
  "a cancellation is no failure": {
    job: waitLong,
    operator: "cancel",
    result: "409 Cancelled",
    events: ["began"],
  },
  "a kill runs no code": {
    job: waitLong,
    operator: "kill",
    result: "409 killed",
    events: ["began"],
  },
  "each of many parallel steps has a session of its own": {
    async job(context) {
      const read = () => sleep(10).then(() => sessions.getStore());
      const steps = [..."abcdefghijklmnopqrst"].map((name) => context.step(name, read));
      return (await Promise.all(steps)).join("");
    },
    result: "abcdefghijklmnopqrst",
    events: [],
  },
  "an error of aroundStep is a failed attempt": {
    job: (context) => context.step("commit", () => 1),
    result: DOWN,
    events: [...threeErrors("commit"), `onFailure ${DOWN}`],
  },
  "a sleep until a time that has passed goes on": {
    async job(context) {
      const soon = await context.step("plan", () => Date.now() + 50);
      for (const end of [new Date(soon), new Date(0), -1, { seconds: -1 }])
        await context.sleep(end);
      return "woke";
    },
    result: "woke",
    events: [],
  },
  "a job that is silent for longer than a mount waits runs once": {
    job: async (_, note) => sleep(3_500, note("ran")),
    result: 1,
    events: ["ran"],
  },
};

const events = new Map<string, string[]>();

function note(id: string, event: string): number {
  const all = [...(events.get(id) ?? []), event];
  events.set(id, all);
  return all.filter((each) => each === event).length;
}

async function onFailure(context: stet.ObjectContext, row: string, failure: stet.Failure) {
  const { invocationId, code, message } = failure;
  await context.step("look up", () => row in TABLE || note(invocationId, "a wrong input"));
  await context.step("mark", () => note(invocationId, `onFailure ${code} ${message}`));
}

const jobsNamed = (name: string) =>
  stet.object({
    name,
    retry: { maxAttempts: 3, initialInterval: { milliseconds: 20 } },
    async onError(error, { invocationId, step = "code", attempt, isFinal }) {
      await sleep(1);
      note(invocationId, `${step} ${attempt}${isFinal ? " final" : ""}: ${error}`);
    },
    async aroundStep(next, { step }) {
      await sessions.run(step, next);
      if (step === "commit") fail();
    },
    handlers: {
      play: stet.handler({ onFailure }, (context: stet.ObjectContext, row: string) => {
        const { id } = context.request();
        return (TABLE[row] as Row).job(context, (event) => note(id, event));
      }),
      // This call waits behind an `onFailure` that the job has sent.
      follow: async () => undefined,
    },
  });

let node: NodeProcess;
const sites = new Map<string, Site>();

beforeAll(async () => {
  node = await NodeProcess.start({ settings: { INGRESS__DIAL_IN_SECRET: DIAL_IN_SECRET } });
  for (const [way, start] of Object.entries(WAYS))
    sites.set(way, await start([jobsNamed(way)], node));
});

afterAll(async () => {
  vi.unstubAllEnvs();
  await Promise.all([...sites.values()].map((site) => site.stop()));
  await node?.dispose();
});

describe.concurrent.each(Object.keys(WAYS))("under %s", (way) => {
  test.each(Object.entries(TABLE))("%s", async (name, row) => {
    const { ingress, admin } = sites.get(way) as Site;
    const client = connect({ url: ingress, tenant: "acme" });
    const jobs = client.objects<ReturnType<typeof jobsNamed>>(way).get(crypto.randomUUID());

    const { invocationId: id } = await jobs.send.play(name);
    if (row.operator !== undefined) {
      await vi.waitUntil(() => events.has(id), { timeout: 50_000 });
      await fetch(`${admin}/invocations/${id}/${row.operator}`, { method: "PATCH" });
    }
    const result = await client
      .invocation(id)
      .attach()
      .catch(({ status, message }) => `${status} ${message}`);
    await jobs.call.follow();

    expect(result).toEqual(row.result);
    await vi.waitFor(() => expect(events.get(id) ?? []).toEqual(row.events), { timeout: 50_000 });
  });
});
