import { expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { connect, follow, type Sent } from "#libraries/page/index";
import { answerWith, lost, refusal, settled, silent, useVirtualTime } from "./scripted-fetch.ts";

const chat = stet.object({
  name: "Chat",
  state: stet.state<{ title: string }>(),
  index: ["title"],
  handlers: {
    ask: async (_, text: string) => text.length,
    watch: stet.shared(async (context) => context.stream<{ text: string }>("a").share()),
  },
});
const client = connect({ url: "http://stet.test/", tenant: "acme", token: "secret" });
const chats = client.objects<typeof chat>(chat.name);
const { call, send } = chats.get("a/b");
const five = () => Response.json(5);

useVirtualTime();

test("a call keeps its idempotency key through a dead node, a 502 and silence", async () => {
  const requests = answerWith(lost, refusal(502), silent, five);

  expect([await settled(call.ask("Hello")), await call.ask("Hello")]).toEqual([5, 5]);

  const keys = requests.map(({ headers }) => headers.get("idempotency-key"));
  expect(keys.map((key) => key === keys[0])).toEqual([true, true, true, true, false]);
  expect(requests[0]?.url.pathname).toBe("/restate/scope/acme/call/Chat/a%2Fb/ask");
  expect(requests[0]?.headers.get("authorization")).toBe("Bearer secret");
});

const noConnection = () =>
  Promise.reject(
    new TypeError("fetch failed", { cause: Object.assign(new Error(), { syscall: "connect" }) }),
  );

test("a retry gives its age since the first try that Stet may have accepted", async () => {
  const requests = answerWith(noConnection, refusal(429), silent, silent, five);

  await settled(call.ask("Hello"));

  const ages = requests.map(({ headers }) => headers.get("stet-retry-age"));
  expect(ages).toEqual([null, null, null, "35000", "70000"]);
});

test.each([
  [3_600_000, "3635000"],
  [-3_600_000, "35000"],
])("after the wall clock jumps by %i ms, a retry has the age %s", async (jumpMs, age) => {
  const requests = answerWith(() => {
    vi.setSystemTime(Date.now() + jumpMs);
    return silent();
  }, five);

  await settled(call.ask("Hello"));

  expect(requests[1]?.headers.get("stet-retry-age")).toBe(age);
});

test.each([
  ["ingress", "unreachable"],
  ["invocation", "failed"],
])("a retry that gets 412 from the %s ends as %s", async (source, kind) => {
  answerWith(lost, refusal(412, { source }), five);

  await expect(settled(call.ask("Hello"))).rejects.toMatchObject({ kind, status: 412 });
});

test("a call waits for a slow handler, and a send gives up on a silent node", async () => {
  answerWith(...Array(10).fill(silent), five);
  expect(await settled(call.ask("Hello"))).toBe(5);

  answerWith(silent);
  await expect(settled(send.ask("Hello"))).rejects.toMatchObject({ kind: "unreachable" });
});

test.each([
  [refusal(500, { source: "invocation" }), { kind: "failed", status: 500, message: "no 500" }],
  [refusal(404, { source: "invocation" }), { kind: "failed", status: 404 }],
  [refusal(401), { kind: "unauthorized" }],
  [refusal(429, { budget: { resets_at: "soon" } }), { budget: { resetsAt: "soon" } }],
])("a final answer is not asked for again: %#", async (answer, expected) => {
  const requests = answerWith(answer);

  await expect(settled(call.ask("Hello"))).rejects.toMatchObject(expected);
  expect(requests).toHaveLength(1);
});

test("a signal ends the wait, and leaves no timer", async () => {
  answerWith(silent);
  const controller = new AbortController();
  const result = call.ask("Hello", { signal: controller.signal });

  controller.abort(new Error("enough"));

  await expect(result).rejects.toThrow("enough");
  expect(vi.getTimerCount()).toBe(0);
});

test("what would change the meaning of a request is refused", async () => {
  const requests = answerWith(five);

  await expect(chats.get("..").call.ask("Hello")).rejects.toThrow("cannot be part of a URL");
  await expect(chats.list({ where: { title: undefined as never } })).rejects.toThrow("undefined");
  expect(requests).toEqual([]);
});

test.each([null, "", " ", Number.NaN, {}])("the idempotency key %j joins no calls", async (key) => {
  using warn = vi.spyOn(console, "warn").mockReturnValue();
  const requests = answerWith(five, five);

  for (const text of ["a", "b"]) await send.ask(text, { idempotencyKey: key as never });

  expect(new Set(requests.map(({ headers }) => headers.get("idempotency-key"))).size).toBe(2);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("idempotencyKey"));
});

test.each([0, "order 7"])("the idempotency key %j is sent", async (key) => {
  const requests = answerWith(five);

  await send.ask("a", { idempotencyKey: key as never });

  expect(requests[0]?.headers.get("idempotency-key")).toBe(String(key));
});

test("the error for a token with a line break does not quote it", async () => {
  answerWith(five);
  const broken = connect({ url: "http://stet.test", token: "sec\nret" });

  await expect(broken.invocation("a").status()).rejects.toThrow(/^The token has [a-z ]+$/);
});

test("follow refuses a token with a line break, instead of reconnecting forever", async () => {
  answerWith(five);
  const updates = follow("http://stet.test/stream", { token: "sec\nret" });

  await expect(updates.next()).rejects.toThrow(/^The token has [a-z ]+$/);
});

function recordWarnings() {
  const warn = vi.spyOn(console, "warn").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  return warn.mock.calls;
}

test("a request that keeps failing warns once, and a short outage is quiet", async () => {
  const warnings = recordWarnings();
  answerWith(lost, lost, five);
  await settled(send.ask("Hello"));
  expect(warnings).toEqual([]);

  answerWith(lost);
  await expect(settled(send.ask("Hello"))).rejects.toMatchObject({ kind: "unreachable" });

  expect(warnings).toEqual([[expect.stringContaining("Stet runs at http://stet.test")]]);
});

test("an input that JSON empties gets a warning", async () => {
  const warnings = recordWarnings();
  answerWith(five);

  for (const input of [{}, new FormData(), Promise.resolve(1)]) await send.ask(input as never);

  expect(warnings.flat()).toEqual([
    expect.stringContaining("FormData"),
    expect.stringContaining("Promise"),
  ]);
});

test.each([401, 404])("a %i from another server points to the address", async (status) => {
  answerWith(() => new Response("<html>", { status }));

  await expect(call.ask("Hello")).rejects.toThrow("Stet's ingress");
});

test("names, inputs, results, lists and messages have types", () => {
  // The compiler runs this function, in `make lint`.
  const compiled = async () => {
    expectTypeOf(await call.ask("Hello")).toEqualTypeOf<number>();
    expectTypeOf(await send.ask("Hello")).toEqualTypeOf<Sent<number>>();
    const { objects } = await chats.list({ sort: "-title" });
    expectTypeOf(objects[0]?.values.title).toEqualTypeOf<string | null | undefined>();
    for await (const { messages } of follow(call.watch)) {
      expectTypeOf(messages).toEqualTypeOf<readonly { text: string }[]>();
    }
    // @ts-expect-error: another name
    client.objects<typeof chat>("Chats");
    // @ts-expect-error: a misspelled handler
    await call.asks("Hello");
    // @ts-expect-error: a wrong input
    await call.ask(5);
    // @ts-expect-error: a field that the index lacks
    await chats.list({ sort: "touched" });
  };

  expectTypeOf(compiled).toBeFunction();
});

test.each([
  ["2027-01-01T00:01:00Z", "?delay=60000ms"],
  ["2026-12-31T23:59:59Z", ""],
])("a send at %s has the query %j", async (time, query) => {
  vi.setSystemTime("2027-01-01T00:00:00Z");
  const requests = answerWith(five);

  await send.ask("Hello", { at: new Date(time) });

  expect(requests[0]?.url.search).toBe(query);
});

test.each<[object, string]>([
  [{ at: new Date(0), delay: { days: 1 } }, "either at or delay"],
  [{ at: new Date("soon") }, "must be a valid Date"],
  [{ at: 5 }, "must be a valid Date"],
  [{ at: null }, "must be a valid Date"],
  [{ delay: new Date(0) }, "For a time, use at"],
  [{ idempotencyKey: "müller" }, "must be printable ASCII"],
  [{ idempotencyKey: "a@例.de" }, "must be printable ASCII"],
  [{ idempotencyKey: "a\nb" }, "must be printable ASCII"],
])("a send with %o starts nothing", async (options, message) => {
  const requests = answerWith(five);

  await expect(send.ask("Hello", options)).rejects.toThrow(message);

  expect(requests).toEqual([]);
});

test("find names the object, the tenant and the key as a send spells it", async () => {
  const requests = answerWith(() => Response.json({ stage: "started", paused: true }));
  const { find } = chats.get("a/b");

  expect(await find.ask(" team-7 ").status()).toEqual({ state: "running", paused: true });

  expect(await new Response(requests[0]?.init.body).json()).toEqual({
    target: "idempotentInvocation",
    service: "Chat",
    key: "a/b",
    handler: "ask",
    idempotencyKey: "team-7",
    scope: "acme",
  });
  expect(() => find.ask(" ")).toThrow("The idempotency key is empty");
  expectTypeOf(find.ask("a").attach).returns.resolves.toBeNumber();
});
