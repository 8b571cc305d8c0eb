// The compiler runs these tests, in `make lint`: it fails if a marked line compiles.
import * as restate from "@restatedev/restate-sdk";
import { expectTypeOf, test } from "vitest";
import { z } from "zod";
import * as stet from "#libraries/handlers/index";

interface Order {
  readonly id: string;
  readonly maxTokens: number;
  readonly buyer?: { readonly mail: string };
  readonly items: readonly { readonly sku: string }[];
}

const place = async (_: stet.Context, order: Order) => ({ usage: { total: order.maxTokens } });

/** Mistakes throw at run time as well, so the function is only compiled. */
function compiles(name: string, code: (context: stet.Context) => unknown): void {
  test(name, () => expectTypeOf(code).toBeFunction());
}

const model = stet.limit("model", {
  concurrency: 50,
  each: { rate: "60/1m", budget: { tokens: 20_000, per: "month" } },
});
const mail = stet.limit("mail", { eachKey: { budget: { calls: 10, per: "day" } } });

compiles("a limit's options and units are checked", () => {
  const both = stet.limit("both", {
    rate: [{ tokens: 9, per: { minutes: 1 } }, "5/1s"],
    burst: { tokens: 2, calls: 1 },
    each: { budget: { images: 1, per: "day" } },
    units: ["seconds"],
  });
  expectTypeOf(both.units).toEqualTypeOf<readonly ("tokens" | "images" | "seconds")[]>();
  expectTypeOf(mail.units).toEqualTypeOf<readonly never[]>();
  // @ts-expect-error: a misspelled option
  stet.limit("a", { concurency: 1 });
  // @ts-expect-error: beside a right one
  stet.limit("a", { concurrency: 1, eachkey: {} });
  // @ts-expect-error: one level down
  stet.limit("a", { each: { concurrency: 1, whenSpend: "refuse" } });
  // @ts-expect-error: a rate without a period
  stet.limit("a", { rate: "60/minute" });
  // @ts-expect-error: a period that budgets do not have
  stet.limit("a", { budget: { tokens: 1, per: "week" } });
  // @ts-expect-error: a burst in another unit
  stet.limit("a", { rate: { tokens: 9, per: { minutes: 1 } }, burst: { token: 1 } });
  // @ts-expect-error: one key too many
  model.of("acme", "ada");
});

compiles("a step's units are those of its limit", async (context) => {
  const ask = async () => ({ text: "", tokens: 1 });
  const reply = await context.step("ask", ask, {
    limit: model.of(context.tenant),
    cost: { tokens: 500 },
    used: ({ tokens }) => ({ tokens }),
  });
  expectTypeOf(reply.text).toBeString();
  await context.step("ask", ({ signal }) => signal.aborted, { maxRetryAttempts: 2 });
  await context.step("mail", ask, { limit: mail.of("ada") });
  const cost = { tokens: 1 };
  // @ts-expect-error: a misspelled unit
  await context.step("ask", ask, { limit: model, cost: { token: 1 } });
  // @ts-expect-error: in `used` as well
  await context.step("ask", ask, { limit: model, cost, used: (it) => ({ token: it.tokens }) });
  // @ts-expect-error: a budget in tokens would count nothing
  await context.step("ask", ask, { limit: model });
  // @ts-expect-error: a cost that no limit counts
  await context.step("ask", ask, { cost });
  // @ts-expect-error: the limit needs a key
  await context.step("mail", ask, { limit: mail });
  // @ts-expect-error: a misspelled option
  await context.step("ask", ask, { limit: model, cost, maxRetries: 1 });
  // @ts-expect-error: a budget in another unit
  await context.budget(model, "token");
});

compiles("a stream has one type of message", async (context) => {
  const count = await context.stream("answer").run("ask", async ({ append }) => append("a") ?? 1, {
    limit: model,
    cost: { tokens: 1 },
    used: (tokens) => ({ tokens }),
    keep: true,
  });
  expectTypeOf(count).toBeNumber();
  expectTypeOf(await context.stream<number>("a").messages()).toEqualTypeOf<number[]>();
  // @ts-expect-error: a message of another type
  await context.stream<number>("a").append("1");
});

compiles("an approval returns one of its choices", async (context) => {
  const question = { title: "Refund?", timeout: { days: 1 } };
  const choice = await context.approval({
    ...question,
    choices: ["Approve", "Decline"],
    send: ({ links }) => links.Approve,
  });
  expectTypeOf(choice).toEqualTypeOf<"Approve" | "Decline" | undefined>();
  // @ts-expect-error: nobody would get the links
  await context.approval({ ...question, choices: ["Yes"] });
  // @ts-expect-error: no such choice
  await context.approval({ ...question, choices: ["Yes"], send: ({ links }) => links.No });
  const paid = await context.callback({ timeout: { hours: 1 }, send() {}, parse: Number });
  expectTypeOf(paid).toEqualTypeOf<number | undefined>();
});

compiles("templates are checked against the input and the result", () => {
  const cost = { tokens: 1 };
  stet.service({
    name: "Orders",
    handlers: {
      right: stet.handler(
        {
          limit: model,
          cost: { tokens: "{$.maxTokens}" },
          used: { tokens: "{$.usage.total}" },
          singleton: "join",
          group: ["{$.buyer.mail}", "{$.items[0].sku}", "{header.x-user}"],
          about: ["order=id", "items[0].sku"],
          options: { ingressPrivate: true },
        },
        async (context, order: Order) => {
          expectTypeOf(context.tenant).toBeString();
          return { usage: { total: order.maxTokens } };
        },
      ),
      keyed: stet.handler({ limit: mail.of("{$.buyer.mail}") }, place),
      lists: stet.handler({ batch: { max: 10 } }, async (_, ids: string[]) => ids),
      // @ts-expect-error: a misspelled path
      path: stet.handler({ singleton: "join", group: "{$.buyer.email}" }, place),
      // @ts-expect-error: in a key of a limit
      key: stet.handler({ limit: mail.of("{$.user}") }, place),
      // @ts-expect-error: a text is no amount
      amount: stet.handler({ limit: model, cost: { tokens: "{$.id}" } }, place),
      result: stet.handler(
        // @ts-expect-error: `used` reads the result
        { limit: model, cost, used: { tokens: "{$.maxTokens}" } },
        async (context, _: Order) => ({ total: context.tenant.length }),
      ),
      // @ts-expect-error: a misspelled field
      about: stet.handler({ about: ["ids"] }, place),
      // @ts-expect-error: a misspelled option
      option: stet.handler({ priority: 1, singelton: "join" }, place),
      // @ts-expect-error: a group that nothing combines
      group: stet.handler({ group: "{$.id}" }, place),
      // @ts-expect-error: two ways to combine calls
      two: stet.handler({ singleton: "join", debounce: { quiet: { seconds: 1 } } }, place),
      // @ts-expect-error: a batch of an input that is no list
      batch: stet.handler({ batch: { max: 10 } }, place),
      // @ts-expect-error: `concurrency` is for handlers without a limit
      limits: stet.handler({ limit: model, cost, concurrency: 1 }, place),
    },
  });
  // @ts-expect-error: for a plain handler as well
  stet.handlerMetadata<Order>()({ singleton: "join", group: "{$.ID}" });
});

compiles("an object's state types its handlers, its index and its lists", async (context) => {
  type Chat = { title: string; touched: number; notes: string[]; owner: { name: string } };
  const chat = stet.object({
    name: "Chat",
    state: stet.state<Chat>(),
    expiresAfter: { days: 30 },
    onExpiry: "archive",
    index: ["title", "touched", "owner.name", "count=notes.length"],
    handlers: {
      archive: async (own) => own.set("touched", own.tenant.length),
      rename: stet.handler({ priority: 1 }, async (own, title: string) => own.set("title", title)),
      title: stet.shared((own) => own.get("title")),
      // @ts-expect-error: a shared handler cannot write
      writes: stet.shared(async (own) => own.set("title", "")),
      // @ts-expect-error: no such state
      wrong: async (own) => own.get("titel"),
      plain: restate.handlers.object.shared(async (own: restate.ObjectSharedContext) => own.key),
    },
  });
  const client = context.objectClient(chat, "a");
  expectTypeOf(await client.title()).toEqualTypeOf<string | null>();
  await client.rename("Hello");
  // @ts-expect-error: an input of another type
  await client.rename(1);
  const { objects } = await context.list(chat, { where: { touched: { gt: 1 } }, sort: "-name" });
  expectTypeOf(objects[0]?.values).toEqualTypeOf<
    | { title: string | null; touched: number | null; name: string | null; count: number | null }
    | undefined
  >();
  // @ts-expect-error: a field without an index
  await context.list(chat, { sort: "notes" });
  // @ts-expect-error: a value of another type
  await context.list(chat, { where: { touched: "today" } });
  // @ts-expect-error: an index of state that does not exist
  stet.object({ name: "A", state: stet.state<Chat>(), index: ["titel"], handlers: {} });
  // @ts-expect-error: no such handler
  stet.object({ name: "A", onExpiry: "archiv", handlers: { archive: async (own) => own.key } });
  // @ts-expect-error: a misspelled duration
  stet.object({ name: "A", expiresAfter: { day: 1 }, handlers: {} });
  // @ts-expect-error: only objects expire
  stet.service({ name: "A", expiresAfter: { days: 1 }, handlers: {} });
});

compiles("each kind of service has its own context", async (context) => {
  stet.service({
    name: "Open",
    scope: "none",
    handlers: {
      plain: async ({ tenant }) => expectTypeOf(tenant).toEqualTypeOf<string | undefined>(),
      nested: stet.handler({}, async ({ tenant }) => {
        expectTypeOf(tenant).toEqualTypeOf<string | undefined>();
      }),
      // @ts-expect-error: this handler needs a tenant
      place,
    },
  });
  // @ts-expect-error: a service has no state to share
  stet.service({ name: "A", handlers: { get: stet.shared(async () => 1) } });
  // @ts-expect-error: the options would be lost
  restate.service({ name: "A", handlers: { get: stet.handler({}, async () => 1) } });
  const signup = stet.workflow({
    name: "Signup",
    state: stet.state<{ mail: string }>(),
    handlers: {
      run: stet.handler({ limit: mail.of("{$}") }, async (own, address: string) => {
        own.set("mail", address);
        return await own.promise<boolean>("confirmed");
      }),
      confirm: (own) => own.promise<boolean>("confirmed").resolve(true),
      // @ts-expect-error: only `run` writes
      writes: async (own) => own.set("mail", ""),
    },
  });
  expectTypeOf(await context.workflowClient(signup, "ada").run("a@b.c")).toBeBoolean();
});

compiles("a tool that takes input needs a schema, which types its handler", async (context) => {
  const input = z.object({ order: z.string(), cents: z.number().default(1) });
  type Refund = z.output<typeof input>;
  const options = { input: restate.serde.schema(input) };
  const tools = stet.object({
    name: "Tools",
    handlers: {
      inferred: stet.handler({ tool: "a", input, about: ["order"] }, async (own, refund) => {
        expectTypeOf(refund).toEqualTypeOf<Refund>();
        return own.key;
      }),
      shared: stet.shared({ tool: { name: "a", once: true }, input }, async (_, it) => it.cents),
      annotated: stet.handler({ tool: "a", input }, async (_, refund: Refund) => refund),
      serde: stet.handler({ tool: "a", options }, async (_, refund: Refund) => refund),
      none: stet.handler({ tool: "a" }, async (own) => own.key),
      // @ts-expect-error: no schema
      missing: stet.handler({ tool: "a" }, async (_, refund: Refund) => refund),
      // @ts-expect-error: a schema of another type
      other: stet.handler({ tool: "a", input }, async (_, order: Order) => order),
      // @ts-expect-error: a misspelled option
      option: stet.handler({ tool: { name: "a", onec: true } }, async () => 1),
      // @ts-expect-error: a path that the schema lacks
      path: stet.handler({ input, about: ["orders"] }, async (_, refund) => refund),
    },
  });
  const client = context.objectClient(tools, "a");
  expectTypeOf(await client.shared({ order: "7", cents: 1 })).toBeNumber();
  expectTypeOf(await client.none()).toBeString();
  // @ts-expect-error: an input of another type
  await client.inferred("7");
  stet.handlerMetadata<Refund>()({ tool: "refund" });
  // @ts-expect-error: only a handler is a tool
  stet.service({ name: "A", tool: "a", handlers: {} });
});

compiles("the methods of a step's Date do not compile, since it is a text", async (context) => {
  type Row = { at: Date; seen?: Date | null; parts: Row[] };
  const load = () => ({}) as Row;
  const row = await context.step("load", load);
  const streamed = await context.stream("a").run("load", async ({ flush }) => flush().then(load));
  const paid = { limit: model, cost: { tokens: 1 }, timeout: { seconds: 1 } };

  // @ts-expect-error: it is a text
  row.at.getTime();
  // @ts-expect-error: also where it is optional
  row.seen?.getTime();
  // @ts-expect-error: and in a list
  row.parts.map(({ at }) => at.toISOString());
  // @ts-expect-error: and in a stream's step
  streamed.at.getFullYear();
  // @ts-expect-error: and alone
  (await context.step("now", ({ attempt }) => new Date(attempt), paid)).getTime();
  const serde = {} as restate.Serde<Row>;
  (await context.step("load", load, { serde })).at.getTime();
  (await context.step<Row>("load", load, { serde })).at.getTime();
});

compiles("code that was right with the types of 0.5.0 keeps compiling", async (context) => {
  const load = () => ({ at: new Date() });
  let row = await context.step("load", load);
  const passed: { at: Date } = row;
  if (row.at instanceof Date) row.at.getTime();
  row.at = new Date(row.at);
  row.at.getTime();
  row = passed;
  const jobs = [context.step("one", () => 1)];
  jobs.push(Promise.resolve(2));
  const twice = async <T>(action: () => Promise<T>, fallback: T): Promise<{ value: T }[]> => {
    let value: T = await context.step("first", action);
    value ??= fallback;
    return [{ value }, await context.step("second", () => ({ value }))];
  };
  const draft: stet.Draft<string> = { append() {}, async flush() {}, signal: AbortSignal.abort() };

  expectTypeOf(await context.step("order", () => ({}) as Order)).toEqualTypeOf<Order>();
  expectTypeOf(await context.step("parse", () => JSON.parse("1"))).toBeAny();
  return [twice, draft];
});
