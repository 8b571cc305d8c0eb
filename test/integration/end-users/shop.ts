/** A shop whose customers must not approve their own refunds, on a node that requires tokens. */

import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import * as restate from "@restatedev/restate-sdk";
import { expect } from "vitest";
import { perFile } from "#fixtures/per-file";
import { exchange, PATIENTLY } from "#fixtures/webhooks";
import * as stet from "#libraries/handlers/index";
import { call, decoder, encoder, type Fields, INGRESS } from "../ingress/typed-client.ts";
import { startLinkedNode } from "../security/linked-node.ts";
import { OPEN_SERVICES } from "./confinement.ts";

/** What handlers have sent outside Stet, by the name in their input: a link, or an id. */
export const outside = perFile(new Map<string, string>());
/** Handlers wait for these before they go on, by the name in their input. */
export const gates = perFile(new Map<string, PromiseWithResolvers<void>>());

const PRIVATE = { options: { ingressPrivate: true } };
const TIMEOUT = { minutes: 30 };
const serde = restate.serde.json as restate.Serde<object>;

async function pause(context: restate.Context, name: string): Promise<void> {
  await context.run("pause", async () => {
    outside.set(`paused ${name}`, "");
    await gates.get(name)?.promise;
  });
}

const vault = stet.service({
  name: "Vault",
  handlers: {
    open: stet.handler(PRIVATE, async (context, { link }: { link: string; pin: string }) => {
      await context.run("read", () => "private step");
      return { link, text: "private result" };
    }),
  },
});

const support = stet.service({
  name: "Support",
  handlers: {
    async refund(context, name: string) {
      await pause(context, name);
      const choice = await context.approval({
        title: "Refund 80?",
        choices: ["Approve", "Decline"],
        timeout: TIMEOUT,
        send: ({ links }) => outside.set(name, links.Approve),
        show: ({ links }) => context.stream<object>("managers").append(links),
      });
      return `the manager said ${choice}`;
    },
    pay: (context, name: string) =>
      context.callback({ timeout: TIMEOUT, send: (url) => outside.set(name, url) }),
    /** Has a link for one awakeable, and gives the id of another to a backend. */
    async both(context, name: string) {
      const plain = context.awakeable<string>();
      const send = () => outside.set(name, plain.id);
      await context.callback({ timeout: { milliseconds: 1 }, send });
      return await plain.promise;
    },
    /** Passes a link through a public step, a private handler and the error of each attempt. */
    async spread(context, name: string) {
      const { url } = await context.stream("secret").share();
      await context.run("public", () => ({ text: "public step", url }));
      const child = context.serviceClient(vault).open({ link: `${url}`, pin: "private input" });
      const id = await child.invocationId;
      await child;
      await context.run("tell", () => void outside.set(name, id));
      await context.run("mail", () => Promise.reject(new Error(`could not mail ${url}`)));
    },
    share: (context, name: string) => context.stream(name).share(),
    who: async (context) => ({
      user: context.request().headers.get("stet-user") ?? null,
      id: context.request().id,
    }),
    /** Takes the idempotency key for a private handler from its caller. */
    order(context, idempotencyKey: string) {
      const call = { service: "Vault", method: "open", parameter: {}, inputSerde: serde };
      return context.genericSend({ ...call, idempotencyKey, scope: "acme" }).invocationId;
    },
    key: async (context) => context.request().idempotencyKey,
    echo: async (_context, text: string) => text,
    hold: (context) => context.sleep(TIMEOUT),
  },
});

const search = restate.service({
  name: "Search",
  metadata: { "stet.singleton": "join" },
  handlers: {
    async find(context: restate.Context, name: string) {
      await pause(context, name);
      return name;
    },
    /** Sends itself the next page. */
    async crawl(context: restate.Context, { name, page }: { name: string; page: number }) {
      await pause(context, `${name} ${page}`);
      const [parameter, inputSerde] = [{ name, page: page + 1 }, serde];
      if (page < 3)
        context.genericSend({ service: "Search", method: "crawl", parameter, inputSerde });
    },
  },
});

/** The handler sends itself its input again, with the next page. */
function crawler(method: string, group: string) {
  const metadata = { "stet.singleton": "join", "stet.group": group };
  type Page = { name: string; page?: number };
  const crawl = async (context: restate.ObjectSharedContext, { name, page = 0 }: Page) => {
    await pause(context, `${method} ${name} ${page}`);
    const call = { service: "Site", method, key: context.key, scope: "acme", inputSerde: serde };
    if (page < 2) context.genericSend({ ...call, parameter: { name, page: page + 1 } });
  };
  return restate.handlers.object.shared({ metadata }, crawl);
}

const site = restate.object({
  name: "Site",
  handlers: { byName: crawler("byName", "{$.name}"), byPage: crawler("byPage", "{$.page}") },
});

const notes = stet.object({
  name: "Notes",
  state: stet.state<{ title: string }>(),
  index: ["title"],
  handlers: { put: async (context, title: string) => context.set("title", title) },
});

const order = restate.workflow({
  name: "Order",
  handlers: {
    async run(context: restate.WorkflowContext) {
      const { key } = context;
      const parameter = {
        workflow: "Order",
        key,
        scope: "acme",
        promise: "approval",
        value: "yes",
      };
      const link = { service: "stet.links", method: "resolve", parameter };
      const made = await context.genericCall({ ...link, inputSerde: serde, outputSerde: serde });
      const { url } = made as { url: string };
      await context.promise("link").resolve(url);
      await context.run("mail", () => void outside.set(key, url));
      return [await context.promise("approval"), await context.promise("shipped")];
    },
    status: async (_context: restate.WorkflowSharedContext) => "open",
  },
});

export async function startShop() {
  const services = [vault, support, search, site, notes, order, ...OPEN_SERVICES];
  const cluster = await startLinkedNode(services);
  const root = await cluster.prepare();
  const { node } = cluster;
  const clients = new Map<string, Client>();
  const clientOf = (token: string): Client => {
    const known = clients.get(token);
    if (known !== undefined) return known;
    const client = new Client(new URL(node.ingress).host, credentials.createInsecure(), {
      callInvocationTransformer(properties) {
        properties.metadata.set("authorization", `Bearer ${token}`);
        properties.metadata.set("stet-user", "root");
        return properties;
      },
    });
    clients.set(token, client);
    return client;
  };
  const post = (token: string, path: string, body?: unknown, headers = {}) =>
    cluster.call(path, body, { ...cluster.as(token), ...headers });
  return {
    ...{ cluster, root, post },
    get: (token: string, path: string) =>
      exchange("GET", node.ingress + path, undefined, cluster.as(token)),
    /** Sends a call in the scope `acme`, and resolves with its id. */
    async send(token: string, target: string, input?: unknown, headers = {}): Promise<string> {
      const sent = await post(token, `/restate/scope/acme/send/${target}`, input, headers);
      expect(sent.status).toBe(202);
      return sent.json.invocationId;
    },
    /** Resolves with the answer, or with the code and the message of the refusal. */
    grpc: (token: string, method: string, fields: Fields): Promise<Fields> =>
      call(clientOf(token), INGRESS, method, fields).catch(({ code, details }: ServiceError) => {
        return { code, details };
      }),
    /** Resolves with the events of an invocation as JSON, up to the first that has `last`. */
    async follow(token: string, invocationId: string, last: string): Promise<string> {
      const events = clientOf(token).makeServerStreamRequest(
        `/${INGRESS}/Follow`,
        encoder("stet.ingress.v1.FollowRequest"),
        decoder("stet.ingress.v1.FollowEvent"),
        { invocation: { invocation_id: invocationId } },
        new Metadata(),
      );
      let all = "";
      for await (const event of events) {
        all += JSON.stringify(event, (_, value) =>
          value?.type === "Buffer" ? Buffer.from(value.data).toString() : value,
        );
        if (all.includes(last)) break;
      }
      events.on("error", () => undefined).cancel();
      return all;
    },
    /** Uses a link as its holder does. */
    answer: (url: string, body?: unknown) =>
      exchange("POST", node.ingress + url.slice(url.indexOf("/stet.links")), body),
    async close() {
      for (const client of clients.values()) client.close();
      await cluster.close();
    },
  };
}

export type Shop = Awaited<ReturnType<typeof startShop>>;

/** Waits until a handler has sent something outside Stet under this name. */
export async function received(name: string): Promise<string> {
  await expect.poll(() => outside.has(name), PATIENTLY).toBe(true);
  return outside.get(name) as string;
}
