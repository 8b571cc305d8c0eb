// Ordinary async code in handlers of `stet-library`. `../parallel/` has the random programs.
import { AsyncLocalStorage } from "node:async_hooks";
import { EventEmitter, once } from "node:events";
import process from "node:process";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { TestServer } from "#libraries/testing/index";
import * as manual from "./library-manual.ts";

const WAIT = { timeout: 50_000 };
const single = stet.limit("one-at-a-time", { concurrency: 1 });

type Script = (context: stet.ObjectContext) => Promise<unknown>;
interface Call {
  readonly script: Script;
  /** The names of the actions that have started. */
  readonly starts: string[];
  attempts: number;
  id: string;
}

const calls = new Map<string, Call>();
const tools = stet.service({
  name: "Tools",
  handlers: { echo: (context, ms: number) => context.step("echo", () => sleep(ms, ms)) },
});
const agent = stet.object({
  name: "Parallel",
  options: {
    asTerminalError: (error) =>
      error instanceof RangeError ? new restate.TerminalError(error.message) : undefined,
  },
  handlers: {
    play: (context) => {
      const call = calls.get(context.key) as Call;
      call.attempts++;
      call.id = context.request().id;
      return call.script(context);
    },
  },
});

const plain = restate.service({
  name: "Plain",
  handlers: {
    early: (context: restate.Context) => {
      const early = context.run("early", () => "early");
      return Promise.all([early, stet.extend(context).step("late", () => "late")]);
    },
  },
});

let server: TestServer;
beforeAll(async () => {
  const services = [agent, tools, plain, manual.chat, manual.shop];
  server = await TestServer.start({ services, logger: () => undefined });
});
afterAll(() => server.stop());

type Work = <T>(name: string, action?: (run: stet.StepRun) => T) => (run?: stet.StepRun) => T;

/** Starts a script for a tenant of its own. `work` makes actions whose starts are counted. */
function play(script: (context: stet.ObjectContext, work: Work) => Promise<unknown>) {
  const key = `call-${calls.size}`;
  const work: Work = (name, action) => (run) => {
    call.starts.push(name);
    return (action === undefined ? name : action(run as stet.StepRun)) as never;
  };
  const call: Call = {
    script: (context) => script(context, work),
    starts: [],
    attempts: 0,
    id: "",
  };
  calls.set(key, call);
  return Object.assign(call, { result: server.client(agent, key, { scope: key }).play() });
}

const started = (call: Call, ...names: string[]) =>
  expect.poll(() => call.starts, WAIT).toEqual(expect.arrayContaining(names));
const cancel = ({ id }: Call) =>
  fetch(`${server.adminAPIBaseUrl()}/invocations/${id}/cancel`, { method: "PATCH" });
const refuse = () => Promise.reject(new restate.TerminalError("refused"));
const untilAborted = ({ signal }: stet.StepRun) => once(signal, "abort").then(() => "aborted");
const backOff = () => Promise.reject(new restate.RetryableError("busy", { retryAfter: 1_800_000 }));
const nameOf = (error: Error) => error.name;

async function failuresOf({ id }: Call): Promise<string> {
  const response = await fetch(`${server.adminAPIBaseUrl()}/stet/invocations/${id}/journal`);
  return JSON.stringify(((await response.json()) as { attempts: unknown }).attempts);
}

describe.concurrent("parallel work", () => {
  test("steps that are due together start in the order of the code", async () => {
    const names = [..."abcdefghijkl"];
    const call = play((context, work) =>
      Promise.all(names.map((name) => context.step(name, work(name)))),
    );

    await call.result;
    expect(call.starts).toEqual(names);
  });

  test("a step runs once beside a call of a service", async () => {
    const call = play((context, work) =>
      Promise.all([
        context.step(
          "mail",
          work("mail", () => sleep(200, "sent")),
          { maxRetryAttempts: 1 },
        ),
        context.serviceClient(tools).echo(20),
        context.sleep(50).then(() => context.get("none")),
      ]),
    );

    expect([await call.result, call.starts, call.attempts]).toEqual([
      ["sent", 20, null],
      ["mail"],
      1,
    ]);
  });

  test("a catch undoes the booking beside the one that has failed", async () => {
    const call = play(async (context, work) => {
      const hotel = async () => work("booked", () => sleep(0))(await sleep(200, undefined));
      try {
        await Promise.all([context.step("flight", refuse), context.step("hotel", hotel)]);
      } catch {
        await context.run("undo", work("undone"));
      }
    });

    await call.result;
    expect([call.starts, call.attempts]).toEqual([["booked", "undone"], 1]);
  });

  test("helpers keep their own results through a replay", async () => {
    const call = play(async (context) => {
      const help = async ([name, ms]: [string, number]) => {
        await context.serviceClient(tools).echo(ms);
        return context.step("invoice", () => name);
      };
      const invoices = await Promise.all(Object.entries({ ada: 200, bob: 0, cy: 80 }).map(help));
      if (call.attempts === 1) throw new Error("replay");
      return invoices;
    });

    expect([await call.result, call.attempts]).toEqual([["ada", "bob", "cy"], 2]);
  });

  test("the second of two approvers decides a race", async () => {
    const links: string[] = [];
    const call = play((context) => {
      const ask = (title: string, index: number) =>
        context.approval({
          ...{ title, choices: [title], timeout: { days: 1 } },
          send: (request) => (links[index] = `${request.links[title]}`),
        });
      return Promise.race(["first", "second"].map(ask));
    });
    await expect.poll(() => links[1], WAIT).toBeDefined();

    await fetch(`${links[1]}`, { method: "POST" });

    expect(await call.result).toBe("second");
  });

  test("the lanes of a pool go on while one step is held", async () => {
    const held = Promise.withResolvers<void>();
    const call = play(async (context, work) => {
      const pages = [...Array(16).keys()].values();
      const lane = async () => {
        for (const page of pages) {
          await context.step(
            "fetch",
            work(`${page}`, () => (page === 0 ? held.promise : undefined)),
          );
        }
      };
      await Promise.all([lane(), lane(), lane(), lane()]);
    });

    await started(call, "15");
    held.resolve();

    await call.result;
    expect(call.starts).toHaveLength(16);
  });

  test("the loser of a race between steps finishes, and one that lost to a sleep is aborted", async () => {
    const call = play(async (context, work) => {
      const slow = () => sleep(200).then(() => work("finished")());
      const aborted = (run: stet.StepRun) => untilAborted(run).then(() => work("aborted")());
      await Promise.race([context.step("lost", aborted), context.sleep(20)]);
      return Promise.race([context.step("slow", slow), context.step("fast", () => "fast")]);
    });

    expect([await call.result, call.starts]).toEqual(["fast", ["aborted", "finished"]]);
  });

  test.each(["a step", "the handler"])("a retry of %s repeats no step beside it", async (who) => {
    const call = play((context, work) => {
      const failOnce = () => (call.attempts === 1 ? Promise.reject(new Error("busy")) : "second");
      const fast = async () => {
        await context.step("first", work("first"));
        return who === "a step" ? context.step("second", failOnce) : failOnce();
      };
      return Promise.all([
        fast(),
        context.step(
          "slow",
          work("slow", () => sleep(300, "slow")),
        ),
      ]);
    });

    expect(await call.result).toEqual(["second", "slow"]);
    expect([call.starts.toSorted(), call.attempts]).toEqual([["first", "slow"], 2]);
  });

  test("an action has the async context of the place where its step was made", async () => {
    const user = new AsyncLocalStorage<string>();
    const call = play((context) =>
      Promise.all([
        user.run("ada", () => context.step("who", () => user.getStore(), { maxRetryAttempts: 2 })),
        user.run("bob", () => context.stream("who").run("who", () => user.getStore())),
        user.run("cy", () => context.run("who", () => user.getStore())),
      ]),
    );

    expect(await call.result).toEqual(["ada", "bob", "cy"]);
  });

  test("a step that runs out of time frees its slot, also if it still waits for it", async () => {
    const call = play(async (context, work) => {
      const stall = (name: string, ms: number) =>
        context
          .stream(name)
          .run(name, work(name, untilAborted), { limit: single, timeout: ms })
          .catch(nameOf);
      const ends = await Promise.all([stall("runs", 1_500), stall("waits", 50)]);
      const next = context
        .stream("runs")
        .run("next", () => "next", { limit: single, timeout: 1e8 });
      ends.push(await next);
      // The lost sleep is not awaited, so a foreign await is harmless.
      await sleep(20);
      return [...ends, await context.step("last", () => "last")];
    });

    expect(await call.result).toEqual(["TimeoutError", "TimeoutError", "next", "last"]);
    expect([call.starts, call.attempts]).toEqual([["runs"], 1]);
  });

  test("a stop ends a block that swallows errors, and the outer context cleans up", async () => {
    const call = play(async (context, work) => {
      const rounds = context.stoppable(async (inner) => {
        const client = inner.serviceClient(tools);
        const uses = [
          async () => inner.step("tool", work("tool", untilAborted)),
          async () => client.echo(0).then(() => void work("called")()),
        ];
        for (let round = 0; round < 10; round++) await Promise.allSettled(uses.map((use) => use()));
        return "done";
      });
      return [await rounds.catch(nameOf), await context.step("clean", work("clean"))];
    });
    await started(call, "tool", "called");

    await cancel(call);

    expect(await call.result).toEqual(["CancelledError", "clean"]);
    expect(call.starts.toSorted()).toEqual(["called", "clean", "tool"]);
  });

  test("a cancellation replaces a failure that is held", async () => {
    const call = play((context, work) =>
      Promise.all([
        context.step("fails", work("fails", refuse)),
        context.sleep(100).then(() => context.run("later", work("later"))),
        context.step("runs", untilAborted),
      ]).catch(nameOf),
    );
    await started(call, "later");

    await cancel(call);

    expect(await call.result).toBe("CancelledError");
  });

  test("a branch may fail before it is awaited", async () => {
    const call = play(async (context) => {
      const fail = () => context.step("fast", () => 1).then(refuse);
      const [slow, fast] = [context.step("slow", () => sleep(300)).then(String), fail()];
      await slow;
      return fast.catch((error: Error) => error.message);
    });

    // Packages such as signal-exit put back the method that they saw when they loaded.
    await expect.poll(() => call.attempts, WAIT).toBe(1);
    process.emit = EventEmitter.prototype.emit as never;

    // The runner fails this file for a rejection that reaches the process.
    expect(await call.result).toBe("refused");
  });

  test("a run that was made before extend runs", async () => {
    expect(await server.client(plain).early()).toEqual(["early", "late"]);
  });

  test("an error that asTerminalError maps does not wait for a step that has lost", async () => {
    const call = play(async (context) => {
      await Promise.race([context.sleep(100), context.step("lost", untilAborted)]);
      throw new RangeError("out of range");
    });

    await expect(call.result).rejects.toThrow("out of range");
  });

  test("a cancellation drops a retry that waits for the step beside it", async () => {
    const call = play((context, work) =>
      Promise.all([
        context.step("busy", work("busy", backOff)),
        context.step("long", untilAborted),
      ]).catch(() => context.step("undo", () => "undone")),
    );
    await started(call, "busy");

    await cancel(call);

    expect([await call.result, call.attempts]).toEqual(["undone", 1]);
  });

  test.each([Infinity, -1, null])("a timeout of %s is refused", async (timeout) => {
    const call = play((context) => context.step("a", () => 1, { timeout } as never).catch(String));

    expect(await call.result).toContain("A step has no valid timeout");
  });

  test("a timeout ends a step that backs off", async () => {
    const call = play((context) =>
      context.step("busy", backOff, { timeout: { seconds: 1 } }).catch(nameOf),
    );

    expect(await call.result).toBe("TimeoutError");
  });

  test("a retry comes although the step beside it waits for it", { timeout: 150_000 }, async () => {
    const up = Promise.withResolvers<string>();
    const start = () =>
      call.attempts === 1 ? Promise.reject(new Error("once")) : up.resolve("up");
    const call = play((context) =>
      Promise.all([context.step("start", start), context.step("poll", () => up.promise)]),
    );

    expect(await call.result).toContain("up");
  });

  test("the manual's example concludes", async () => {
    const shop = server.client(manual.shop, { scope: "investigates" });

    expect((await shop.investigate(["tea", "rice"])).text).toMatch(/"VALUE":"TEA".*"VALUE":"RICE"/);
  });
});

describe("a foreign await", () => {
  const warned = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  afterAll(() => warned.mockRestore());

  test("is harmless while nothing else is awaited, and at a branch's end", async () => {
    const call = play(async (context) => {
      await sleep(10);
      const branch = (ms: number) =>
        context.step("step", () => sleep(ms)).then(() => sleep(10, ms));
      const results = await Promise.all([branch(0), branch(100)]);
      await Promise.race([context.step("fast", () => 1), context.sleep({ days: 1 })]);
      return sleep(10, results);
    });

    expect([await call.result, call.attempts]).toEqual([[0, 100], 1]);
  });

  test.each([
    ["a step", (context: stet.Context) => context.step("late", () => "late")],
    ["a call", (context: stet.Context) => context.serviceClient(tools).echo(1)],
    ["state", (context: stet.ObjectContext) => context.set("late", true)],
  ])("before %s fails one attempt, which names it, and repeats no step", async (_, use) => {
    const call = play((context, work) =>
      Promise.all([
        context.step(
          "slow",
          work("slow", () => sleep(500, "slow")),
        ),
        sleep(50).then(() => use(context)),
      ]),
    );

    expect(await call.result).toContain("slow");
    expect([call.starts, call.attempts]).toEqual([["slow"], 2]);
    expect(await failuresOf(call)).toContain("Move that await into a step");
  });

  test("after a lost sleep holds its call up without using up its attempts, and warns", async () => {
    const call = play(async (context, work) => {
      await Promise.race([context.step("fast", work("fast")), context.sleep({ hours: 5 })]);
      await sleep(10);
      return context.step("late", work("late"));
    });
    await expect.poll(() => call.attempts, WAIT).toBe(2);

    await server.time.advance("5h");

    expect([await call.result, call.starts]).toEqual(["late", ["fast", "late"]]);
    expect(warned).toHaveBeenCalledWith(
      "%s",
      expect.stringMatching(`${call.id}: .*give it a timeout`),
    );
  });

  test("between the steps of one branch does not fail its call for good", async () => {
    const call = play(async (context) => {
      await sleep(5);
      const twice = async () => [
        await context.step("work", () => 1),
        await sleep(5).then(() => context.step("work", () => 2)),
      ];
      return (await Promise.all([twice(), context.sleep(400)]))[0];
    });

    expect(await call.result).toEqual([1, 2]);
  });

  test("before a write beside a sleep leaves a journal that replays", async () => {
    let hasFailed = false;
    const call = play(async (context) => {
      await Promise.all([
        context.sleep(1_500).then(() => context.step("after", () => 1)),
        sleep(50).then(() => context.set("late", true)),
      ]);
      if (hasFailed) return "replayed";
      hasFailed = true;
      throw new Error("replay");
    });

    expect(await call.result).toBe("replayed");
    expect(await failuresOf(call)).not.toMatch(/mismatch|570/i);
  });

  test("of one turn lets all its branches go on together", async () => {
    const call = play((context) =>
      Promise.all([1, 2, 3].map((n) => setImmediate().then(() => context.step("item", () => n)))),
    );

    expect([await call.result, call.attempts]).toEqual([[1, 2, 3], 1]);
  });

  test("before the write that answers what is awaited does not hold its call up", async () => {
    const call = play(async (context) => {
      const { id, promise } = context.awakeable<string>();
      const answer = promise.then((text) => text.toUpperCase());
      await sleep(10);
      context.resolveAwakeable(id, "yes");
      return answer;
    });

    expect(await call.result).toBe("YES");
  });

  test.each([
    ["steps of one name", () => undefined],
    ["state, and then such steps", (context: stet.ObjectContext) => context.get("price")],
  ])("before %s never swaps their results", async (_, use) => {
    const call = play(async (context, work) => {
      // Bob is first only in the second attempt, and nobody ever waits beside a step.
      const order = call.attempts === 2 ? ["bob", "ada"] : ["ada", "bob"];
      const first = Promise.withResolvers<void>();
      const charge = async (name: string) => {
        await (name === order[0] ? sleep(10) : first.promise.then(() => sleep(10)));
        await use(context);
        const receipt = await context.step("charge", work(name));
        first.resolve();
        return receipt;
      };
      const receipts = await Promise.all(["ada", "bob"].map(charge));
      if (call.attempts === 1) throw new Error("replay");
      return receipts;
    });

    expect(await call.result).toEqual(["ada", "bob"]);
    expect([call.starts, call.attempts]).toEqual([["ada", "bob"], 3]);
    expect(await failuresOf(call)).toContain("of two branches have swapped their results");
  });

  test("that a cache saves in the replay lets no step run for a second branch", async () => {
    const call = play((context, work) => {
      const first = Promise.withResolvers<void>();
      const cold = { ada: () => first.promise, bob: () => sleep(10) };
      const lookUp = (name: "ada" | "bob") =>
        call.attempts === 2 ? undefined : Promise.race([cold[name](), sleep(400)]);
      const charge = async (name: "ada" | "bob") => {
        await lookUp(name);
        const action = work(name, () => first.resolve() ?? sleep(200, name));
        return context.step("charge", action);
      };
      return Promise.all([charge("ada"), charge("bob")]);
    });

    expect(await call.result).toEqual(["ada", "bob"]);
    expect(call.starts).toEqual(["bob", "ada"]);
  });

  test("before steps of one name outside a combinator is reported", async () => {
    const call = play(async (context) => {
      const lookUp = async (ms: number) => sleep(ms).then(() => context.step("look up", () => ms));
      const [ada, bob] = [lookUp(10), lookUp(300)];
      return [await ada, await bob];
    });

    expect(await call.result).toEqual([10, 300]);
    expect(warned).toHaveBeenCalledWith(
      "%s",
      expect.stringMatching(`${call.id}: Two steps "look up"`),
    );
  });

  test("before steps of one name lets an update shift their places", async () => {
    const call = play(async (context) => {
      await sleep(10);
      const charge = async (name: string) => context.step("charge", await (() => name));
      const added = call.attempts === 1 ? [] : ["added"];
      const receipts = await Promise.all([...added, ...["ada", "bob", "cy"].map(charge)]);
      if (call.attempts === 1) throw new Error("replay");
      return receipts;
    });

    expect([await call.result, call.attempts]).toEqual([["added", "ada", "bob", "cy"], 2]);
  });

  test("beside a step of the same name lets the call end if the retry has the same order", async () => {
    const call = play((context, work) => {
      const first = Promise.withResolvers<void>();
      const charge = async (name: string) => {
        await (name === "ada" ? sleep(10) : Promise.race([first.promise, sleep(400)]));
        const action = work(name, () => first.resolve() ?? sleep(200, name));
        return context.step("charge", action);
      };
      return Promise.all(["ada", "bob"].map(charge));
    });

    expect(await call.result).toEqual(["ada", "bob"]);
    expect(call.starts).toEqual(["ada", "bob"]);
  });
});
