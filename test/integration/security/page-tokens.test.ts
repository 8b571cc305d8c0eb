// A backend gets tokens with the library, and a page renews them, at a real node.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import * as stet from "#libraries/handlers/index";
import { connect, follow } from "#libraries/page/index";
import { startLinkedNode } from "./linked-node.ts";

const notes = stet.object({
  name: "Notes",
  state: stet.state<{ last: string }>(),
  index: ["last"],
  handlers: {
    async add(context, text: string) {
      context.set("last", text);
      await context.stream(context.key).append(text);
    },
  },
});

let cluster: Awaited<ReturnType<typeof startLinkedNode>>;
let backend: { url: string; token: string };

beforeAll(async () => {
  cluster = await startLinkedNode([notes]);
  await cluster.prepare();
  const token = await cluster.createToken({ name: "backend", roles: ["caller"] });
  backend = { url: cluster.node.ingress, token };
});

afterAll(() => cluster?.close());

const pageWith = (token: () => Promise<string>) =>
  connect({ url: backend.url, tenant: "acme", token });

test("calls, lists, budgets and streams of a user go on when their tokens have expired", async () => {
  let lastEndMs = 0;
  const login = vi.fn(async () => {
    const limits = { tenant: "acme", user: "ada", expiresIn: { seconds: 2 } };
    const { token, expiresAt } = await stet.createToken({ ...backend, ...limits });
    lastEndMs = Math.max(lastEndMs, Date.parse(expiresAt));
    return token;
  });
  const client = () => pageWith(login);
  const [caller, lister, reader] = [client(), client(), client()];
  const add = caller.objects<typeof notes>("Notes").get("users/ada/1").call.add;
  const list = async () => (await lister.objects<typeof notes>("Notes").list()).objects;
  await cluster.call("/restate/scope/acme/call/Notes/bob%2F1/add", "not hers");
  await add("first");
  const updates = follow(`${backend.url}/stet.streams/@acme/users/ada/1`, { token: login });
  await Promise.all([updates.next(), list(), reader.budget("model", "tokens")]);
  await sleep(lastEndMs - Date.now() + 50);
  login.mockClear();

  await add("second");

  expect(await list()).toMatchObject([{ key: "users/ada/1", values: { last: "second" } }]);
  expect(await reader.budget("model", "tokens")).toBeUndefined();
  for await (const { messages } of updates) {
    if (messages.length === 1) continue;
    expect(messages).toEqual(["first", "second"]);
    break;
  }
  expect(login.mock.calls.length).toBeGreaterThanOrEqual(4);
});

test.each([
  { user: "bob" },
  { tenant: "globex" },
  { services: ["Model"] },
  { keys: ["users/ada/2"] },
])("a token for %j does not reach the object", async (limits) => {
  const { token } = await stet.createToken({ ...backend, tenant: "acme", ...limits });
  const { call } = pageWith(async () => token)
    .objects<typeof notes>("Notes")
    .get("users/ada/1");

  await expect(call.add("no")).rejects.toMatchObject({ kind: "forbidden" });
});

test.each([
  [{ user: undefined }, { name: "TypeError", message: "createToken has no value for user" }],
  [{ tenant: "" }, { name: "TypeError", message: "createToken has no value for tenant" }],
  [
    { scope: "acme" },
    { name: "TypeError", message: expect.stringContaining('has no option "scope"') },
  ],
  [{ token: "a\nb" }, { name: "TypeError", message: "The token has a space or a line break" }],
  [{ token: "stet_wrong" }, { name: "TokenError", status: 401 }],
  [{ user: "a/b" }, { name: "TokenError", status: 400, message: expect.stringContaining("user") }],
  [{ rate: "often" }, { name: "TokenError", status: 400 }],
])("%j gives no token", async (options, error) => {
  const created = stet.createToken({ ...backend, ...(options as object) });

  await expect(created).rejects.toMatchObject(error);
});
