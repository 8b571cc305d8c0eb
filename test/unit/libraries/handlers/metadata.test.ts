// The metadata that the library writes, as a deployment's manifest has it.
import * as restate from "@restatedev/restate-sdk/fetch";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import * as stet from "#libraries/handlers/index";

interface Described {
  readonly name: string;
  readonly ty?: string;
  readonly documentation?: string;
  readonly input?: object;
  readonly ingressPrivate?: boolean;
  readonly metadata?: Record<string, string>;
  readonly handlers: readonly Described[];
}

async function discover(service: { name: string }): Promise<Described> {
  const serve = restate.createEndpointHandler({ services: [service], logger: () => undefined });
  const headers = { accept: "application/vnd.restate.endpointmanifest.v4+json" };
  const response = await serve(new Request("http://deployment/discover", { headers }));
  return ((await response.json()) as { services: [Described] }).services[0];
}

/** Other files share this process, and may have declared limits too. */
function rulesOf(name: string): unknown[] {
  const rules: { pattern: string }[] = JSON.parse(stet.metadata()["stet.rules"] ?? "[]");
  return rules.filter(({ pattern }) => pattern.split("/")[0] === name);
}

test("a limit becomes a rule for each of its levels", () => {
  stet.limit("whole", {
    concurrency: 50,
    rate: ["500/1m", { tokens: 9_000, images: 5, per: { seconds: 90 } }],
    burst: { calls: 5 },
    each: { budget: { tokens: 20_000, per: "month" }, whenSpent: "refuse", timeZone: "Asia/Tokyo" },
    eachKey: { budget: { calls: 3, per: "hour" }, maxWait: { minutes: 2 }, maxWaiting: 9 },
  });

  expect(rulesOf("whole")).toEqual([
    {
      pattern: "whole",
      back_off_on: ["PROVIDER_BUSY"],
      concurrency: 50,
      rates: ["500/1m", "9000tokens/1m30s", "5images/1m30s"],
      burst: ["5"],
      units: ["tokens", "images"],
    },
    {
      pattern: "whole/*",
      scoped: true,
      budgets: ["20000tokens/1mo"],
      when_spent: "refuse",
      time_zone: "Asia/Tokyo",
    },
    { pattern: "whole/*/*", budgets: ["3/1h"], max_wait: "2m", max_waiting: 9 },
  ]);
});

test("keys that are no tenants are not marked as scopes, so no tenant may read their budgets", () => {
  stet.limit("users", { eachKey: { concurrency: 1 } });

  expect(rulesOf("users").at(-1)).toEqual({ pattern: "users/*", concurrency: 1 });
});

test("a limit without settings leaves its rules to operators", () => {
  stet.limit("theirs", { units: ["tokens"], each: {} });

  expect(rulesOf("theirs")).toEqual([
    { pattern: "theirs", units: ["tokens"] },
    { pattern: "theirs/*", scoped: true },
  ]);
});

test("a second declaration does not take a limit's settings away", () => {
  stet.limit("twice", { concurrency: 1 });
  stet.limit("twice", { concurrency: 1 });
  stet.limit("twice", { units: ["tokens"] });

  expect(() => stet.limit("twice", { concurrency: 2 })).toThrow("declared twice");
  expect(rulesOf("twice")).toMatchObject([{ concurrency: 1, units: ["tokens"] }]);
});

test("each option of an object and of its handlers becomes its metadata", async () => {
  const model = stet.limit("model", { units: ["tokens"], each: {}, eachKey: {} });
  const { metadata, handlers } = await discover(
    stet.object({
      name: "Chat",
      expiresAfter: { days: 400 },
      onExpiry: "archive",
      index: ["title", "count=notes.length"],
      priority: 4,
      metadata: { team: "chat" },
      handlers: {
        archive: async () => undefined,
        ask: stet.handler(
          {
            limit: model.of("{scope}", "{$.user}"),
            cost: { tokens: 500 },
            used: { tokens: "{$.total}" },
            debounce: { quiet: { seconds: 5 }, maxWait: { minutes: 1 } },
            group: ["{key}", "{$.user}"],
            about: ["user"],
            options: { ingressPrivate: true },
          },
          async (_, _question: { user: string }) => ({ total: 1 }),
        ),
        add: stet.handler(
          { batch: { max: 9, maxWait: { milliseconds: 50 } }, concurrency: 2, rate: "5/1s" },
          async (_, _items: string[]) => undefined,
        ),
        view: stet.shared({ singleton: "join" }, async () => undefined),
        plain: restate.handlers.object.shared(async (_: restate.ObjectSharedContext) => 1),
      },
    }),
  );

  expect({ ...metadata, "stet.rules": undefined }).toEqual({
    team: "chat",
    "stet.scope": "confined",
    "stet.expires-after": "400d",
    "stet.on-expiry": "archive",
    "stet.index": "title, count=notes.length",
    "stet.priority": "4",
  });
  expect(handlers).toMatchObject([
    { name: "archive", ty: "EXCLUSIVE" },
    {
      ingressPrivate: true,
      metadata: {
        "stet.limit": "model/{scope}/{$.user}",
        "stet.cost": "tokens=500",
        "stet.used": "tokens={$.total}",
        "stet.debounce": "quiet=5s, max-wait=1m",
        "stet.group": "{key}/{$.user}",
        "stet.about": "user",
      },
    },
    {
      metadata: {
        "stet.batch": "max=9, max-wait=50ms",
        "stet.concurrency": "2",
        "stet.rate": "5/1s",
      },
    },
    { ty: "SHARED", metadata: { "stet.singleton": "join" } },
    { name: "plain", ty: "SHARED" },
  ]);
});

test("a workflow has one main handler, and a service without tenants no scope", async () => {
  const handlers = { run: async () => 1, status: async () => 2 };

  const described = await discover(stet.workflow({ name: "Signup", scope: "none", handlers }));

  expect(described.handlers.map(({ ty }) => ty)).toEqual(["WORKFLOW", "SHARED"]);
  expect(described.metadata).not.toHaveProperty(["stet.scope"]);
});

test.each([
  ["confined", "shared", "confined"],
  ["inherit", "confined", "inherit"],
  ["confined", "confined", "confined"],
  ["none", "shared", "shared"],
] as const)("the scope %s beside %s in metadata gives %s", async (scope, written, result) => {
  const warn = vi.spyOn(console, "warn").mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const metadata = { "stet.scope": written };
  const handlers = { take: async () => 1 };

  const described = await discover(stet.service({ name: "Stock", scope, metadata, handlers }));

  const text = `[stet] The service Stock is "${result}", whatever its metadata says. Write scope: "${written}" instead`;
  const warnings = warn.mock.calls.flat().filter((line) => `${line}`.includes("Stock"));
  expect(described.metadata).toHaveProperty(["stet.scope"], result);
  expect(warnings).toEqual(result === written ? [] : [text]);
});

test("a tool has its name, its description and the schema of what callers send", async () => {
  const input = z.object({ order: z.string(), cents: z.number().default(1) });
  const tool = { name: "refund", once: true };
  const options = { input: restate.serde.schema(z.string()) };

  const { handlers } = await discover(
    stet.service({
      name: "Tools",
      handlers: {
        refund: stet.handler({ tool, input, description: "Refunds" }, async (_, it) => it.cents),
        count: stet.handler({ tool: "count" }, async () => 1),
        find: stet.handler({ tool: { name: "find" }, options }, async (_, it: string) => it),
      },
    }),
  );

  expect(handlers.map(({ metadata }) => metadata)).toEqual([
    { "library.order": "3", "stet.tool": "refund", "stet.tool.once": "true" },
    { "library.order": "3", "stet.tool": "count" },
    { "library.order": "3", "stet.tool": "find" },
  ]);
  expect(handlers[0]).toMatchObject({
    documentation: "Refunds",
    input: { contentType: "application/json", jsonSchema: { type: "object", required: ["order"] } },
  });
  expect(handlers[1]?.input).toEqual({});
  expect(handlers[2]?.input).toMatchObject({ jsonSchema: { type: "string" } });
  // A plain handler declares no order, since the library cannot delay its end.
  const { "library.order": _, ...common } = handlers[0]?.metadata ?? {};
  expect(stet.handlerMetadata()({ tool })).toEqual(common);
});

function defineWith(options: object): unknown {
  const run = stet.handler(options, async (_: stet.Context, input: unknown) => input);
  return stet.service({ name: "A", handlers: { run } });
}

const untyped = stet as unknown as Record<
  "limit" | "metadata" | "object",
  (...all: unknown[]) => 0
>;

test.each([
  [() => untyped.limit("a", { each: { concurency: 1 } }), 'limit a has no option "concurency"'],
  [() => untyped.limit("a", { concurrency: Number.NaN }), "has no number for concurrency"],
  [() => untyped.limit("a", { each: { budget: undefined } }), "has no value for budget"],
  [() => untyped.metadata({ concurrency: undefined }), "has no value for concurrency"],
  [() => untyped.limit("a/b"), '"a/b" cannot name a limit'],
  [() => untyped.limit("a", { budget: { per: "day" } }), "needs an amount"],
  [() => untyped.metadata({ expiresAfter: { day: 1 } }), "expiresAfter must be a duration"],
  [() => untyped.metadata({ expiresAfter: "30d" }), "expiresAfter must be a duration"],
  [() => untyped.metadata({ expiresAfter: 30 }), "expiresAfter must be a duration"],
  [() => untyped.metadata({ batch: { wait: 1 } }), 'batch has no option "wait"'],
  [() => untyped.object({ name: "A", handlers: {}, indexes: [] }), 'A has no option "indexes"'],
  [() => untyped.metadata({ limit: stet.limit("a", { eachKey: {} }) }), "write a.of(…)"],
  [
    () => untyped.metadata({ limit: stet.limit("a", { units: ["tokens"] }), cost: { token: 1 } }),
    "cost must have the units of the limit a: tokens",
  ],
  [() => defineWith({ tool: "a" }), "A/run is a tool that takes input, so it needs a schema"],
  [() => defineWith({ tool: "a", options: { input: restate.serde.json } }), "needs a schema"],
  [() => defineWith({ tool: "a b" }), 'has the tool "a b", but that is no name for a tool'],
  [() => defineWith({ tool: true }), "needs a name for its tool"],
  [() => defineWith({ tool: { name: "a", onec: true } }), 'tool has no option "onec"'],
  [() => defineWith({ input: { type: "string" } }), "needs a Standard JSON Schema"],
  [() => defineWith({ tool: "a", input: z.date() }), "A/run has an input that JSON Schema cannot"],
  [() => defineWith({ tool: "a", input: z.set(z.string()) }), "Set cannot be represented"],
  [() => defineWith({ input: z.string(), options: { input: restate.serde.json } }), "only one of"],
  [() => untyped.metadata({ tool: "a" }), 'A service has no option "tool"'],
])("JavaScript's mistake %# is refused at once", (mistake, message) => {
  expect(mistake).toThrow(message);
});
