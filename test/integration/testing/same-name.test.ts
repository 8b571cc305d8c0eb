// Branches reach steps of one name after timers, and a replay has another order.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { TestServer } from "#libraries/testing/index";

type Charge = (name: string) => Promise<unknown>;
type Context = stet.Context<string | undefined>;
type Attempt = (context: Context) => Promise<unknown>;
type Script = (context: Context, attempt: number) => Promise<unknown>;

const NAMES = ["ada", "bob"];
const scripts: Attempt[] = [];
const service = stet.service({
  name: "Twins",
  scope: "none",
  handlers: {
    play: (context, index: number) => (scripts[index] as Attempt)(context),
  },
});

let server: TestServer;
const failures: string[] = [];
beforeAll(async () => {
  vi.spyOn(console, "warn").mockReturnValue();
  const logger = (...parts: unknown[]) => void failures.push(parts.slice(1).map(String).join());
  const settings = {
    STET_DEFAULT_RETRY_POLICY__INITIAL_INTERVAL: "1ms",
    STET_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "5",
    STET_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
  };
  server = await TestServer.start({ services: [service], logger, settings });
});
afterAll(() => server.stop());

/** Each first attempt fails at its end, so that a replay follows. */
function play(script: Script): Promise<unknown> {
  failures.length = 0;
  let attempts = 0;
  const index = scripts.push(async (context) => {
    const attempt = ++attempts;
    const result = await script(context, attempt);
    if (attempt === 1) throw new Error("replay");
    return result;
  });
  return Promise.resolve(server.client(service).play(index - 1));
}

/** Starts a branch for each name. The leader's step has ended before the other's timer starts. */
function race(leader: string, charge: Charge): Promise<unknown>[] {
  const first = Promise.withResolvers<void>();
  return NAMES.map(async (name) => {
    if (name !== leader) await first.promise;
    await sleep(5);
    const receipt = await charge(name);
    first.resolve();
    return receipt;
  });
}

async function inTurn(branches: Promise<unknown>[]): Promise<unknown[]> {
  const results = [];
  for (const branch of branches) results.push(await branch);
  return results;
}

/** A second listener ends a stack trace, as in a pool or in the span of a tracer. */
function traced<T>(work: Promise<T>): Promise<T> {
  work.catch(() => undefined);
  return work;
}

test.each([
  ["ada", "bob"],
  ["bob", "ada"],
])("branches that are awaited in turn never swap, if %s leads and then %s", async (usual, once) => {
  const result = await play((context, attempt) =>
    inTurn(race(attempt === 2 ? once : usual, (name) => context.step("charge", () => name))),
  );

  expect(result).toEqual(NAMES);
  expect(failures.join()).toContain("Give each step a name of its own");
});

test("such branches never swap if a cache saves their timers in a replay", async () => {
  const result = await play((context, attempt) => {
    const charge = async (name: string) => await context.step("charge", () => name);
    return inTurn(attempt === 2 ? NAMES.map(charge) : race("bob", charge));
  });

  expect(result).toEqual(NAMES);
});

test.each([
  ["bob", 3],
  ["ada", 2],
])("in a combinator, a cache in a replay swaps nothing if %s has led", async (leader, attempts) => {
  const result = await play(async (context, attempt) => {
    const charge = async (name: string) => await context.step("charge", () => name);
    const join = () => Promise.all(attempt === 2 ? NAMES.map(charge) : race(leader, charge));
    return [await join(), await join(), attempt];
  });

  expect(result).toEqual([NAMES, NAMES, attempts]);
});

test.each([
  ["bob", 3],
  ["ada", 2],
])("nor does it after the first step, if that is %s's", async (leader, attempts) => {
  const charged: string[] = [];
  const result = await play(async (context, attempt) => {
    const charge = async (name: string) => {
      const receipt = await context.step("charge", () => charged.push(name) && name);
      if (attempt === 1) throw new Error("The process ends after the first step");
      return receipt;
    };
    await context.step("charge", () => "an earlier one");
    return [await Promise.all(attempt === 2 ? NAMES.map(charge) : race(leader, charge)), attempt];
  });

  expect([result, charged.toSorted()]).toEqual([[NAMES, attempts], NAMES]);
});

test("steps of one name after timers warn once, and a single one does not", async () => {
  await play(async (context) => {
    for (const name of ["before", "before", "across"]) await context.step(name, () => name);
    await sleep(50);
    for (const name of ["single", "across", "twin", "twin", "twin"]) {
      await context.step(name, () => name);
    }
  });

  const warned = vi.mocked(console.warn).mock.calls.join();
  expect(warned.match(/(?<=Two steps ")(before|single|across|twin)/g)).toEqual(["across", "twin"]);
});

test("steps that fail warn in a combinator too, since a failure has no mark", async () => {
  const decline = () => Promise.reject(new stet.TerminalError("declined"));
  await play((context) =>
    Promise.all(race("ada", () => context.step("decline", decline).catch(() => "declined"))),
  );

  expect(vi.mocked(console.warn).mock.calls.join()).toContain('Two steps "decline"');
});

test("runs of the SDK never swap", async () => {
  const result = await play((context, attempt) =>
    Promise.all(race(attempt === 2 ? "bob" : "ada", (name) => context.run("charge", () => name))),
  );

  expect(result).toEqual(NAMES);
});

test("streamed steps never swap", async () => {
  const result = await play((context, attempt) => {
    const charge = (name: string) => context.stream("receipts").run("charge", () => name);
    return Promise.all(race(attempt === 2 ? "bob" : "ada", charge));
  });

  expect(result).toEqual(NAMES);
});

test.each([
  ["in a combinator", (branches: Promise<unknown>[]) => Promise.all(branches)],
  ["in turn", inTurn],
])("steps without a result that are awaited %s run once each", async (_, join) => {
  const charged: string[] = [];
  const result = await play(async (context, attempt) => {
    const charge = async (name: string) => {
      const receipt = await context.step("charge", () => void charged.push(name));
      if (attempt === 1) throw new Error("The process ends after the first step");
      return typeof receipt;
    };
    return await join(race(attempt === 2 ? "bob" : "ada", charge));
  });

  expect([charged, result]).toEqual([NAMES, ["undefined", "undefined"]]);
});

test("a pool whose steps of one name have met is refused", async () => {
  const charged: string[] = [];
  const call = play((context, attempt) => {
    const [started, met] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const charge = async (name: string) => {
      if (name !== (attempt === 1 ? "bob" : "ada"))
        await Promise.race([started.promise, sleep(500)]);
      await sleep(5);
      const step = context.step("charge", async () => {
        started.resolve();
        await met.promise;
        return charged.push(name) && name;
      });
      if (name === "ada") met.resolve();
      return await step;
    };
    return Promise.all(NAMES.map((name) => traced(charge(name))));
  });

  await expect(call).rejects.toThrow("Give each step a name of its own");
  expect(charged).toEqual(["bob"]);
});

test.each([
  ["plain", () => false, () => false],
  ["in a span", () => true, () => false],
  ["in a span that an update adds", (attempt: number) => attempt > 1, () => false],
  ["in a span, with a cache", () => true, (attempt: number) => attempt > 1],
])("a loop over timers and steps of one name replays: %s", async (_, isTraced, isCached) => {
  const result = await play(async (context, attempt) => {
    const charge = async (name: string) => {
      if (!isCached(attempt)) await sleep(5);
      return await context.step("charge", () => name);
    };
    const receipts = [];
    for (const name of NAMES) {
      receipts.push(await (isTraced(attempt) ? traced(charge(name)) : charge(name)));
    }
    return [receipts, attempt];
  });

  expect(result).toEqual([NAMES, 2]);
});
