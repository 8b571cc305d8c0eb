// Changes that users make to a workflow, against one call that has ended and one that waits.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TestServer } from "#libraries/testing/index";
import { problemsOf, replayWith, step } from "./recording.ts";

const { RestatePromise, TerminalError } = restate;
type Context = restate.WorkflowContext;
type Part = (context: Context) => Promise<unknown>;

const stock = restate.service({
  name: "Stock",
  handlers: {
    reserve: async (_: restate.Context, count: number) => count,
    release: async (_: restate.Context, count: number) => count,
  },
});
const DAY = { days: 1 };

/** The parts of the workflow, in their order. */
const RECORDED = {
  count: async (c) => {
    c.set("tries", ((await c.get<number>("tries")) ?? 0) + 1);
    c.set("seen", [await c.get("tries"), await c.stateKeys()]);
  },
  identify: async (c) => c.set("receipt", `${c.rand.uuidv4()} ${await c.date.now()}`),
  reserve: (c) => c.serviceClient(stock).reserve(2),
  quote: (c) => RestatePromise.all([step(c, "tax", 1), step(c, "postage", 2)]),
  choose: async (c) => {
    const offers = [c.sleep(DAY).map(() => "late"), step(c, "offer", "early")];
    c.set("offer", await RestatePromise.race(offers));
  },
  confirm: async (c) => {
    const { id, promise } = c.awakeable<string>();
    c.resolveAwakeable(id, "yes");
    c.set("confirmed", await promise);
  },
  charge: (c) => step(c, "charge", 7),
  notify: async (c) => c.serviceSendClient(stock).release(1),
  // The call that waits gets no further.
  approve: (c) => c.promise("approval").get(),
  ship: (c) => step(c, "ship", 1),
} satisfies Record<string, Part>;
type Changes = Partial<Record<keyof typeof RECORDED, Part>>;

function orders(changes: Changes, options: restate.WorkflowOptions = {}) {
  return restate.workflow({
    name: "Orders",
    options,
    handlers: {
      run: async (context: Context) => {
        let result: unknown;
        for (const part of Object.values({ ...RECORDED, ...changes })) {
          result = await part(context);
          if (result === RETURN) break;
        }
        return result;
      },
      approve: (context: restate.WorkflowSharedContext) => context.promise("approval").resolve(1),
    },
  });
}
const RETURN = "return";
const nothing: Part = async () => undefined;

describe.each([
  ["eager", false],
  ["lazy", true],
])("with %s state", (_, enableLazyState) => {
  let server: TestServer;
  const replay = (changes: Changes, options = { enableLazyState }) =>
    replayWith(server, [orders(changes, options)]);

  beforeAll(async () => {
    const workflow = orders({}, { enableLazyState });
    server = await TestServer.start({ services: [workflow, stock], logger: () => undefined });
    for (const key of ["done", "waits"]) {
      await server.ingress.workflowClient(workflow, key).workflowSubmit();
    }
    await server.time.settle();
    await server.ingress.workflowClient(workflow, "done").approve();
    await server.time.settle();
  });
  afterAll(() => server.stop());

  test.each<[string, Changes]>([
    ["none", {}],
    ["another function in a step", { charge: (c) => step(c, "charge", 8) }],
    ["retries for a step", { charge: (c) => c.run("charge", () => 7, { maxRetryAttempts: 3 }) }],
    ["logging", { charge: (c) => step(c, "charge", c.console.info("charging")) }],
    ["another result", { ship: async (c) => ({ parcel: await step(c, "ship", 1) }) }],
    ["a step behind the last", { ship: async (c) => step(c, "mail", await step(c, "ship", 1)) }],
    [
      "a terminal error behind the last step",
      { ship: async (c) => Promise.reject(new TerminalError(`${await step(c, "ship", 1)}`)) },
    ],
    [
      "a compensation that was not needed",
      { charge: (c) => step(c, "charge", 7).catch(() => step(c, "refund", 7)) },
    ],
    [
      "a generic call in place of a client",
      {
        reserve: (c) => {
          return c.genericCall({
            service: "Stock",
            method: "reserve",
            parameter: Buffer.from("2"),
          });
        },
      },
    ],
    [
      "allSettled in place of all",
      { quote: (c) => RestatePromise.allSettled([step(c, "tax", 1), step(c, "postage", 2)]) },
    ],
    [
      "parallel steps awaited one by one",
      {
        quote: async (c) => {
          const [tax, postage] = [step(c, "tax", 1), step(c, "postage", 2)];
          return (await postage) + (await tax);
        },
      },
    ],
    [
      "any in place of race, and a longer timeout",
      {
        choose: async (c) => {
          const offers = [c.sleep({ days: 2 }).map(() => "late"), step(c, "offer", "early")];
          c.set("offer", await RestatePromise.any(offers));
        },
      },
    ],
    [
      "a delay for a message",
      {
        notify: async (c) =>
          c.serviceSendClient(stock).release(1, restate.rpc.sendOpts({ delay: DAY })),
      },
    ],
    ["a promise awaited directly", { approve: async (c) => await c.promise("approval") }],
    [
      "slow code between steps",
      { charge: (c) => new Promise((go) => setTimeout(go, 5)).then(() => step(c, "charge", 7)) },
    ],
  ])("a correct change raises no complaint: %s", async (_, changes) => {
    const report = await replay(changes);
    expect([report.calls, problemsOf(report)]).toEqual([3, []]);
  });

  test("the other way to load state raises no complaint", async () => {
    expect(problemsOf(await replay({}, { enableLazyState: !enableLazyState }))).toEqual([]);
  });

  /** What is changed, the recorded step that the problem names, and how many calls have it. */
  test.each<[string, Changes, string, number?]>([
    ["a renamed step", { charge: (c) => step(c, "pay", 7) }, 'run "charge"'],
    ["a removed step", { charge: nothing }, 'run "charge"'],
    ["a removed last step", { ship: nothing }, 'run "ship"', 1],
    ["a removed wait", { approve: nothing }, 'get promise "approval"'],
    [
      "an added step",
      { charge: async (c) => step(c, "charge", await step(c, "check", 1)) },
      'run "charge"',
    ],
    ["two steps swapped", { charge: RECORDED.notify, notify: RECORDED.charge }, 'run "charge"'],
    [
      "parallel steps swapped",
      { quote: (c) => RestatePromise.all([step(c, "postage", 2), step(c, "tax", 1)]) },
      'run "tax"',
    ],
    ["an early return", { charge: async () => RETURN }, 'run "charge"'],
    ["a terminal error", { charge: () => Promise.reject(new TerminalError("no")) }, 'run "charge"'],
    ["an exception", { charge: () => Promise.reject(new Error("no card")) }, 'run "charge"'],
    [
      "another handler called",
      { reserve: (c) => c.serviceClient(stock).release(2) },
      'call "Stock/reserve"',
    ],
    [
      "another input of a call",
      { reserve: (c) => c.serviceClient(stock).reserve(3) },
      'call "Stock/reserve"',
    ],
    [
      "a call in place of a message",
      { notify: (c) => c.serviceClient(stock).release(1) },
      'send "Stock/release"',
    ],
    ["another key read", { count: (c) => c.get("attempts") }, 'get state "tries"'],
    [
      "another value written",
      { count: async (c) => c.set("tries", await c.get("tries")) },
      'set state "tries"',
    ],
    [
      "a random value outside a step",
      { identify: async (c) => c.set("receipt", `${crypto.randomUUID()} ${await c.date.now()}`) },
      'set state "receipt"',
    ],
    [
      "the clock outside a step",
      { identify: async (c) => c.set("receipt", `${c.rand.uuidv4()} ${Date.now()}`) },
      "(run)",
    ],
    ["a renamed promise", { approve: (c) => c.promise("consent").get() }, 'get promise "approval"'],
    [
      "an awakeable added before another",
      { confirm: async (c) => [c.awakeable(), await RECORDED.confirm(c)] },
      "complete awakeable",
    ],
    ["a wait for a new awakeable", { charge: (c) => c.awakeable().promise }, 'run "charge"'],
    [
      "all in place of race",
      { choose: (c) => RestatePromise.all([c.sleep(DAY), step(c, "offer", "early")]) },
      'set state "offer"',
    ],
    [
      "a result read in another format",
      {
        charge: (c) =>
          c.run("charge", () => 7, {
            serde: {
              serialize: () => new Uint8Array(),
              deserialize: (): number => {
                throw new Error("no receipt");
              },
            },
          }),
      },
      'run "charge"',
    ],
  ])("a mistake is found, with its step: %s", async (_, changes, name, failures = 2) => {
    const report = await replay(changes);
    expect([report.failures, problemsOf(report)]).toEqual([
      failures,
      [expect.stringContaining(name)],
    ]);
  });
});
