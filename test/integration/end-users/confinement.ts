/** Services without tenants do whatever a tenant's input says, and reach only its data. */
import { createHash } from "node:crypto";
import * as restate from "@restatedev/restate-sdk";
import { beforeAll, expect, test, vi } from "vitest";
import { perFile } from "#fixtures/per-file";
import { exchange, PATIENTLY } from "#fixtures/webhooks";
import * as stet from "#libraries/handlers/index";
import type { Shop } from "./shop.ts";

const serde = restate.serde.json as restate.Serde<unknown>;
const EMPTY = { messages: [] };
const PRIVATE = { options: { ingressPrivate: true } };
/** What handlers have sent outside Stet, by the name in their input. */
const told = perFile(new Map<string, string>());

interface Call {
  readonly service: string;
  readonly method: string;
  readonly parameter?: unknown;
  readonly key?: string;
  readonly scope?: string;
  readonly idempotencyKey?: string;
}

const generic = (call: Call) => ({ parameter: null, ...call, inputSerde: serde });
const relay = (context: restate.Context, call: Call) =>
  context.genericCall({ ...generic(call), outputSerde: serde });

const PAIRS = { batch: { max: 2, maxWait: { minutes: 1 } } };

async function relayLast(context: restate.Context, calls: Call[]) {
  const outcome = await relay(context, calls.at(-1) as Call);
  return calls.map(() => outcome);
}

async function wait(context: restate.Context, name: string) {
  const { id, promise } = context.awakeable<string>();
  await context.run("tell", () => void told.set(name, id));
  return await promise;
}

const mail = stet.limit("mail", { eachKey: {} });

const open = stet.service({
  name: "Open",
  scope: "none",
  handlers: {
    relay: (context, call: Call) => relay(context, call),
    later: (context, call: Call) =>
      context.genericSend({ ...generic(call), delay: 1 }).invocationId,
    /** Tells the outcome of a call. */
    async tell(context, { name, call }: { name: string; call: Call }) {
      const outcome = await relay(context, call).catch(({ code }) => code);
      await context.run("tell", () => void told.set(name, JSON.stringify(outcome)));
    },
    fail: stet.handler(
      {
        onFailure: async (context, call: Call) => {
          const outcome = await relay(context, call).catch(({ code }) => code);
          await context.run("tell", () => void told.set("onFailure", JSON.stringify(outcome)));
        },
      },
      async (_context, _call: Call) => Promise.reject(new restate.TerminalError("failed")),
    ),
    mail: (context, to: string) => context.step("mail", () => 1, { limit: mail.of(to) }),
    batched: stet.handler(PAIRS, (context, calls: Call[]) => relayLast(context, calls)),
    echo: async (_context, text: string) => text,
    wait: (context, name: string) => wait(context, name),
    hidden: stet.handler(PRIVATE, (context, name: string) => wait(context, name)),
    joined: stet.handler({ singleton: "join" }, (context, name: string) => wait(context, name)),
    alone: stet.handler({ singleton: "refuse" }, (context, name: string) => wait(context, name)),
    attach: (context, id: string) => context.attach(id as restate.InvocationId),
    cancel: async (context, id: string) => context.cancel(id as restate.InvocationId),
    resolve: async (context, [id, value]: [string, string]) => context.resolveAwakeable(id, value),
  },
});

const texts = (name: string, scope: "none" | "inherit" | "shared") =>
  stet.object({
    name,
    scope,
    state: stet.state<{ text: string }>(),
    index: ["text"],
    handlers: {
      put: async (context, text: string) => context.set("text", text),
      get: (context) => context.get("text"),
      batched: stet.handler(PAIRS, (context, calls: Call[]) => relayLast(context, calls)),
      relay: (context, call: Call) => relay(context, call),
    },
  });

const metered = restate.service({
  name: "Metered",
  handlers: {
    ask: restate.handlers.handler({ metadata: { "stet.limit": "model/{scope}" } }, async () => 1),
    mail: restate.handlers.handler({ metadata: { "stet.limit": "mail/{$.to}" } }, async () => 1),
    own: restate.handlers.handler(
      { metadata: { "stet.limit": "mail/{header.stet-user}" } },
      async () => 1,
    ),
  },
});

const poll = restate.workflow({
  name: "Poll",
  metadata: { "stet.scope": "shared" },
  handlers: {
    async run(context: restate.WorkflowContext) {
      await context.run("tell", () => void told.set("poll", ""));
      return await context.promise<string>("vote");
    },
  },
});

export const OPEN_SERVICES = [
  open,
  metered,
  poll,
  restate.workflow({ name: "Vote", handlers: { run: async () => null } }),
  texts("Plain", "none"),
  texts("Heir", "inherit"),
  texts("Common", "shared"),
];

export function testConfinement(getShop: () => Shop): void {
  let shop: Shop;
  /** Each client is a token and the scope in which it calls. */
  type Client = readonly [token: string, scope?: string];
  let backend: Client;
  let acme: Client;
  let beta: Client;
  let betaUser: Client;
  let unscopedUser: Client;

  const post = ([token, scope]: Client, route: string, input?: unknown, headers = {}) =>
    shop.post(token, `/restate/${scope ? `scope/${scope}/` : ""}${route}`, input, headers);
  /** Resolves with the result, or with the status of the failure. */
  const call = async (client: Client, target: string, input?: unknown) => {
    const { status, json } = await post(client, `call/${target}`, input);
    return status === 200 ? json : status;
  };
  const ask = (client: Client, given: Call) => call(client, "Open/relay", given);
  const through = (parameter: Call): Call => ({ service: "Open", method: "relay", parameter });
  const stream = (key: string, method: string, parameter: unknown): Call => ({
    ...{ service: "stet.streams", key, method, parameter },
  });
  const read = (key: string) => stream(key, "read", { wait: false });
  const heard = async (name: string) => {
    await expect.poll(() => [...told.keys()], PATIENTLY).toContain(name);
    return told.get(name) as string;
  };
  const startWaiting = async (client: Client, name: string) => {
    const { json } = await post(client, "send/Open/wait", name);
    return { id: json.invocationId as string, awakeable: await heard(name) };
  };
  const useLink = async (client: Client, awakeable: string, value: string) => {
    const parameter = { awakeable, value };
    const { path } = await ask(client, { service: "stet.links", method: "resolve", parameter });
    return (await shop.answer(path)).status;
  };
  const logIn = async (body: object): Promise<Client> => [
    (await shop.post(backend[0], "/stet.tokens", body)).json.token,
  ];
  const leftOf = async (limit: string) => {
    const parameter = { limit };
    const found = await ask(backend, { service: "stet.limits", method: "budgets", parameter });
    return found.budgets.find(({ level }: { level: string }) => level === limit)?.left;
  };

  beforeAll(async () => {
    shop = getShop();
    const create = (name: string, limits?: object) =>
      shop.cluster.createToken({ name, roles: ["caller"], limits });
    backend = [await create("whole-backend")];
    acme = [await create("acme-app", { scopes: ["acme"] }), "acme"];
    beta = [await create("beta-app", { scopes: ["beta"] }), "beta"];
    betaUser = [(await logIn({ scope: "beta", user: "ada" }))[0], "beta"];
    unscopedUser = await logIn({ user: "ada" });
    const budgets = ["100/1mo"];
    const rules = ["model", "model/*", "mail/*"].map((pattern) => ({
      pattern,
      limits: { budgets },
    }));
    await exchange("PUT", `${shop.cluster.node.admin}/limits/rules`, rules, shop.cluster.as());
    await vi.waitUntil(async () => (await leftOf("model")) === 100, PATIENTLY);
    await ask(backend, stream("@acme/users/ada/1", "append", "of acme"));
    await ask(backend, stream("import/7", "append", "of the backend"));
  });

  test("a stream's name is one of the tenant, also in the handlers that it calls", async () => {
    for (const client of [beta, betaUser]) {
      for (const key of ["@acme/users/ada/1", "import/7"]) {
        expect(await ask(client, read(key)), key).toMatchObject(EMPTY);
        expect(await ask(client, through(through(read(key)))), key).toMatchObject(EMPTY);
      }
      expect(await ask(client, { ...read("users/ada/1"), scope: "acme" })).toBe(400);
    }
    await ask(betaUser, through(stream("users/ada/1", "append", "of beta")));

    expect([
      await ask(beta, read("users/ada/1")),
      await ask(backend, read("@beta/users/ada/1")),
      await ask(acme, read("users/ada/1")),
      await ask([backend[0], "beta"], read("import/7")),
    ]).toMatchObject(
      ["of beta", "of beta", "of acme", "of the backend"].map((text) => ({ messages: [text] })),
    );
  });

  test("a user without a tenant stays outside all scopes", async () => {
    expect([
      await ask(unscopedUser, read("@acme/users/ada/1")),
      await ask(
        unscopedUser,
        through({ service: "Plain", key: "k", method: "get", scope: "acme" }),
      ),
    ]).toEqual([400, 400]);
  });

  test("a user without a tenant reaches only the keys of the token, and shared ones", async () => {
    const get = (service: string, key: string) => ({ service, key, method: "get" });
    const list = { service: "stet.objects", method: "list", parameter: { service: "Plain" } };
    const link = (workflow: string, key: string) => ({
      service: "stet.links",
      method: "result",
      parameter: { workflow, key },
    });
    await ask(backend, stream("users/ada/1/report", "append", "for ada"));
    await ask(backend, stream("report/users/ada/1", "append", "about ada"));
    const keys = ["", "users/ada", "users/ada/*", "report/users/ada", "report/users/ada/*"];
    await call(backend, "Plain/users%2Fada/put", "of ada");
    await call(backend, "Common/stock/put", "of all");
    const refused = [
      read("import/7"),
      read("report/users/ada/1"),
      stream("users/bob/1", "share", {}),
      get("Plain", "import"),
      get("Plain", ""),
      get("Heir", "users/bob"),
      list,
      link("Vote", "7"),
    ];

    for (const given of [...refused, ...refused.map(through)]) {
      expect((await post(unscopedUser, "call/Open/relay", given)).json).toMatchObject({
        code: 400,
        message: expect.stringMatching(/only the keys of its token.*"(shared|keys)"/),
      });
    }
    expect([
      await ask(unscopedUser, through(read("users/ada/1/report"))),
      await ask(await logIn({ user: "ada", keys }), through(read("report/users/ada/1"))),
      await ask(unscopedUser, through(get("Plain", "users/ada"))),
      await ask(unscopedUser, get("Common", "stock")),
      await ask(unscopedUser, link("Vote", "users/ada/7")),
      await ask(unscopedUser, link("Poll", "7")),
      await ask(await logIn({}), read("import/7")),
    ]).toMatchObject([
      { messages: ["for ada"] },
      { messages: ["about ada"] },
      "of ada",
      "of all",
      ...Array(2).fill({ path: expect.stringContaining("/stet.links/") }),
      { messages: ["of the backend"] },
    ]);
  });

  test("users without a tenant share no singleton, and each has their own rights in a batch", async () => {
    const member = (user: string) => logIn({ user, keys: ["", "room", `users/${user}/*`] });
    const [ada, bob] = [await member("ada"), await member("bob")];
    const together = async (given: Call) => {
      await post(ada, "send/Plain/room/batched", [given]);
      return await call(bob, "Plain/room/batched", [given]);
    };
    const join = (client: Client, parameter: string) =>
      call(client, "Open/later", { service: "Open", method: "joined", parameter });

    await join(ada, "ada's run");
    await join(bob, "bob's run");

    expect(await heard("ada's run")).not.toBe(await heard("bob's run"));
    expect(await together(read("users/ada/1"))).toBe(400);
    expect(await together(read("users/bob/1"))).toMatchObject([EMPTY]);
  });

  test("a token with its own keys and plain services needs a user or a scope", async () => {
    const keys = ["", "a"];
    const bodies = [{ keys }, { keys, scope: "acme" }, { keys: ["a"] }, { keys: ["", "*"] }];

    const answers = bodies.map((body) => shop.post(backend[0], "/stet.tokens", body));

    expect((await Promise.all(answers)).map(({ status }) => status)).toEqual([400, 201, 201, 201]);
  });

  test("the view of a call names the scope of its streams", async () => {
    const viewOf = async (id: string) => {
      const url = `${shop.cluster.node.admin}/stet/invocations/${id}`;
      return (await exchange("GET", url, undefined, shop.cluster.as())).json;
    };
    const parameter = { ...read("never"), parameter: {} };
    const later = { service: "Open", method: "relay", parameter };
    const [own, backends] = [
      await call(beta, "Open/later", later),
      await call(backend, "Open/later", later),
    ];

    await vi.waitFor(async () => {
      expect([await viewOf(own), await viewOf(backends)]).toMatchObject([
        { scope: null, confined_to: "beta", waiting_for: [{ stream: "@beta/never" }] },
        { waiting_for: [{ stream: "never" }] },
      ]);
    }, PATIENTLY);
    expect(await viewOf(backends)).not.toHaveProperty("confined_to");
  });

  test("a delayed call, onFailure and a rerun stay in the tenant", async () => {
    const secret = read("@acme/users/ada/1");
    const tell = (name: string) => ({ name, call: secret });
    const rerun = async (token: string, client: Client, name: string, input = tell(name)) => {
      const first = { name: "first", call: read("none") };
      const { invocationId: id } = (await post(client, "send/Open/tell", first)).json;
      await shop.get(shop.root, `/restate/attach/${id}`);
      const url = `${shop.cluster.node.admin}/stet/invocations/${id}/rerun`;
      const answer = await exchange("POST", url, { input }, shop.cluster.as(token));
      expect(answer.status, JSON.stringify(answer.json)).toBe(name === "refused" ? 403 : 200);
    };
    const operator = {
      name: "beta-support",
      roles: ["admin"],
      limits: { scopes: ["beta"] },
    };

    await call(beta, "Open/later", { service: "Open", method: "tell", parameter: tell("later") });
    await call(beta, "Open/fail", secret);
    await rerun(shop.root, beta, "rerun");
    await rerun(await shop.cluster.createToken(operator), [backend[0], "beta"], "own rerun");
    const ofKeys = { ...operator, name: "of-keys", limits: { scopes: [""], keys: ["", "a"] } };
    const imported = { name: "of keys", call: read("import/7") };
    const narrow = await shop.cluster.createToken(ofKeys);
    const wide = await shop.cluster.createToken({
      ...ofKeys,
      name: "wide",
      limits: { scopes: [""] },
    });
    await rerun(narrow, backend, imported.name, imported);
    await rerun(narrow, unscopedUser, "refused");
    await rerun(wide, unscopedUser, "of a user", { ...imported, name: "of a user" });

    expect([await heard(imported.name), await heard("of a user")]).toEqual(["400", "400"]);
    for (const name of ["later", "onFailure", "rerun", "own rerun"])
      expect(JSON.parse(await heard(name)), name).toMatchObject(EMPTY);
  });

  test("a batch stays in the tenant, also if a backend's call came first", async () => {
    await post([backend[0], "beta"], "send/Open/batched", [read("none")]);

    expect(await call(beta, "Open/batched", [read("import/7")])).toMatchObject([EMPTY]);
  });

  test("objects are the tenant's own, or those of a shared service", async () => {
    for (const service of ["Plain", "Heir", "Common"]) {
      await call(backend, `${service}/k/put`, "of the backend");
      await call(acme, `${service}/k/put`, "of acme");
      await call(beta, `${service}/k/put`, "of beta");
    }
    const get = (service: string, more = {}) => ({ service, key: "k", method: "get", ...more });

    expect([
      await ask(beta, get("Plain", { scope: "acme" })),
      await ask(beta, get("Common", { scope: "acme" })),
      await ask(beta, get("Plain", { scope: "beta" })),
      await ask(beta, through(get("Heir"))),
      await ask(beta, get("Common")),
      await ask(beta, get("Common", { method: "relay", parameter: get("Plain") })),
      await ask([backend[0], "beta"], get("Plain")),
    ]).toEqual([400, 400, "of beta", "of beta", ...Array(3).fill("of the backend")]);
    expect((await post(beta, "call/Open/relay", get("Plain"))).json).toMatchObject({
      code: 400,
      message: expect.stringMatching(/"inherit".*"shared"/),
    });
  });

  test("a list has the tenant's objects, also in a handler without a scope", async () => {
    const list = (query: object) => {
      const parameter = { service: "Heir", ...query };
      return ask(beta, through({ service: "stet.objects", method: "list", parameter }));
    };

    expect(await list({})).toMatchObject({ objects: [{ scope: "beta", key: "k" }] });
    for (const query of [{ scope: "acme" }, { scope: "" }, { all_scopes: true }])
      expect(await list(query)).toBe(400);
  });

  test("at a plain service, a tenant has its own groups, and no key of another", async () => {
    const echo = (client: Client, parameter: string) =>
      ask(client, { service: "Open", method: "echo", parameter, idempotencyKey: "once" });
    const join = (client: Client, parameter: string) =>
      call(client, "Open/later", { service: "Open", method: "joined", parameter });

    const first = [await echo([backend[0], "beta"], "a"), await echo(acme, "b")];
    const taken = { service: "Open", method: "echo", parameter: "", idempotencyKey: "of acme" };
    await ask(acme, taken);
    const direct = (route: string) => post(backend, route, "", { "idempotency-key": "of acme" });
    await join(acme, "acme's run");
    await join(beta, "beta's run");

    expect([...first, await echo(betaUser, "again")]).toEqual(["a", 409, "a"]);
    expect([await direct("call/Open/echo"), await direct("send/Open/echo")]).toMatchObject(
      Array(2).fill({ status: 409, json: { message: expect.stringContaining('"inherit"') } }),
    );
    expect(await heard("acme's run")).not.toBe(await heard("beta's run"));
  });

  test("an id reaches only the tenant's invocations, and those that it has started", async () => {
    const others = [await startWaiting(acme, "of acme"), await startWaiting(backend, "backend's")];
    const started = { service: "Open", method: "wait", parameter: "of beta" };
    const own = { id: await call(beta, "Open/later", started), awakeable: await heard("of beta") };

    for (const { id, awakeable } of others) {
      await call(beta, "Open/resolve", [awakeable, "forged"]);
      await call(beta, "Open/cancel", id);
      // The attach follows the signals through the outbox, so they have arrived when it ends.
      expect([
        await call(beta, "Open/attach", id),
        await useLink(beta, awakeable, "forged"),
      ]).toEqual([404, 404]);
      await call(backend, "Open/resolve", [awakeable, "real"]);
      expect(await call(backend, "Open/attach", id)).toBe("real");
    }
    expect(shop.cluster.node.log).toMatch(new RegExp(`outside its tenant.*${others[0]?.id}`));
    await vi.waitFor(async () => {
      const url = `${shop.cluster.node.admin}/stet/cluster`;
      const { json } = await exchange("GET", url, undefined, shop.cluster.as());
      expect(JSON.stringify(json)).toMatch(
        new RegExp(`TENANT_MESSAGE_DROPPED.*from the tenant beta to ${others[1]?.id}.*shared`),
      );
    }, PATIENTLY);
    expect(await useLink(beta, own.awakeable, "own")).toBe(200);
    expect(await call(beta, "Open/attach", own.id)).toBe("own");
    const inScope = await startWaiting([backend[0], "beta"], "in beta");
    await call(beta, "Open/resolve", [inScope.awakeable, "own"]);
    expect(await call(beta, "Open/attach", inScope.id)).toBe("own");
  });

  test("an id gives a user without a tenant no call of the backend or of another user", async () => {
    const bob = await logIn({ user: "bob", keys: ["", "users/ada", "users/ada/*"] });
    const others = [await startWaiting(bob, "of bob"), await startWaiting(backend, "not ada's")];
    const own = await startWaiting(unscopedUser, "of ada");

    for (const { id, awakeable } of others) {
      await call(unscopedUser, "Open/resolve", [awakeable, "forged"]);
      expect(await call(unscopedUser, "Open/attach", id)).toBe(404);
      expect(await useLink(unscopedUser, awakeable, "forged")).toBe(404);
      await call(backend, "Open/resolve", [awakeable, "real"]);
      expect(await call(backend, "Open/attach", id)).toBe("real");
    }
    expect(await useLink(unscopedUser, own.awakeable, "own")).toBe(200);
    expect(await call(await logIn({ user: "ada" }), "Open/attach", own.id)).toBe("own");
  });

  test("a tenant signals what a backend's call in its scope has started", async () => {
    const started = { service: "Open", method: "wait", parameter: "for beta" };
    const id = await call([backend[0], "beta"], "Open/later", started);
    const awakeable = await heard("for beta");

    await call(acme, "Open/resolve", [awakeable, "forged"]);
    expect(await call(acme, "Open/attach", id)).toBe(404);
    await call(betaUser, "Open/resolve", [awakeable, "own"]);

    expect(await call(beta, "Open/attach", id)).toBe("own");
  });

  test("a link to a shared workflow reaches the run that a call reaches", async () => {
    const id = await call(beta, "Open/later", { service: "Poll", key: "7", method: "run" });
    await heard("poll");
    const parameter = { workflow: "Poll", key: "7", promise: "vote", value: "yes" };

    const { path } = await ask(beta, { service: "stet.links", method: "resolve", parameter });

    expect((await shop.answer(path)).status).toBe(200);
    expect(await call(beta, "Open/attach", id)).toBe("yes");
  });

  test("a link to a workflow, a permit and a budget name no other tenant", async () => {
    const limits = (method: string, limit: string) =>
      ask(beta, through({ service: "stet.limits", method, parameter: { limit } }));
    const parameter = { workflow: "Order", key: "7", scope: "acme" };
    const permit = { service: "stet.limits", method: "acquire", parameter: { limit: "model/a" } };

    expect((await post(unscopedUser, "call/Open/relay", permit)).json.message).toMatch(/"shared"/);
    expect([
      await ask(beta, { service: "stet.links", method: "result", parameter }),
      await limits("acquire", "model/acme"),
      await limits("budgets", "model/acme"),
      await limits("acquire", "model/beta"),
      await limits("acquire", "mail/ada"),
    ]).toMatchObject([400, 400, 400, ...Array(2).fill(expect.stringMatching(/^inv_/))]);
  });

  test("a tenant named like a limit does not count against it", async () => {
    const before = [await leftOf("model"), await leftOf("model/acme")];
    const client: Client = [backend[0], "model"];

    await post(client, "call/Open/echo", "", { "x-restate-limit-key": "acme" });
    expect([await leftOf("model"), await leftOf("model/acme")]).toEqual(before);
    await call(client, "Metered/ask");
    expect([await leftOf("model"), await leftOf("model/model")]).toEqual([before[0] - 1, 99]);
  });

  test("a user named like the hash of another's name has a budget of their own", async () => {
    const hash = createHash("sha256").update("ada@example.com").digest("hex").slice(0, 32);

    for (const to of ["ada@example.com", hash, hash]) await call(backend, "Metered/mail", { to });
    await call(backend, "Open/mail", hash);

    const ofHash = createHash("sha256").update(hash).digest("hex").slice(0, 32);
    expect([await leftOf(`mail/${hash}`), await leftOf(`mail/${ofHash}`)]).toEqual([99, 97]);
  });

  test("a limit on the user's header counts for that user, whatever the request says", async () => {
    const eve = await logIn({ user: "eve" });

    await call(eve, "Metered/own");
    await post(eve, "call/Metered/own", undefined, { "stet-user": "zoe" });

    expect([await leftOf("mail/eve"), await leftOf("mail/zoe")]).toEqual([98, 100]);
  });

  test("a refusing singleton names the unfinished call only to the backend", async () => {
    const { invocationId } = (await post(beta, "send/Open/alone", "first")).json;
    await heard("first");
    const refusalOf = async (client: Client) => (await post(client, "call/Open/alone", "")).json;

    const message = "another call of this group is unfinished (stet.singleton)";
    expect(await refusalOf(betaUser)).toMatchObject({ code: 409, message });
    expect((await refusalOf([backend[0], "beta"])).message).toBe(`${message}: ${invocationId}`);
  });

  test("gRPC cancels no call of a private handler", async () => {
    const hidden = { service: "Open", method: "hidden", parameter: "hidden" };
    const id = await call(backend, "Open/later", hidden);
    await heard("hidden");

    expect(await shop.grpc(backend[0], "Cancel", { invocation_id: id })).toMatchObject({
      details: expect.stringContaining("not public"),
    });
  });

  test("a call without a scope learns how to define a service without tenants", async () => {
    const remedy = expect.stringContaining('scope: "none" (in Python, scope="none")');
    const who = { service: "Support", method: "who" };

    expect((await post(backend, "call/Support/who")).json.message).toEqual(remedy);
    expect((await post(backend, "call/Open/relay", who)).json.message).toEqual(remedy);
  });
}
