// Once the key of a scope is destroyed, no answer of the admin API has what its handlers have seen
// or sent, however recently a page has shown it.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { expect, onTestFinished, test } from "vitest";
import { ALL_ROUTES } from "#api/admin/routes/all-routes";
import { TABLES } from "#api/introspection/catalogue";
import { exchange, PATIENTLY, Receiver } from "#fixtures/webhooks";
import { ask, post, SnapshotLab, type TestNode } from "../snapshots/snapshot-nodes.ts";

const [ACME, OTHER] = ["acmesecret", "othersecret"];
const lab = SnapshotLab.use();

type Destination = { send: (context: restate.ObjectContext, event: unknown) => Promise<void> };

const throws = async (_: restate.ObjectContext, text: string) => {
  throw new Error(text);
};

const tenant = restate.object({
  name: "Tenant",
  handlers: {
    emit: async (context: restate.ObjectContext, { to, text }: { to: string; text: string }) => {
      context.set("text", text);
      context.objectSendClient<Destination>({ name: `stet.events.${to}` }, "shared").send(text);
      return text;
    },
    fail: async (_: restate.ObjectContext, text: string) => {
      throw new restate.TerminalError(text);
    },
    retry: restate.handlers.object.exclusive(
      { retryPolicy: { initialInterval: { hours: 1 }, maxInterval: { hours: 1 } } },
      throws,
    ),
    pause: restate.handlers.object.exclusive(
      { retryPolicy: { maxAttempts: 1, onMaxAttempts: "pause" } },
      throws,
    ),
  },
});

async function start(): Promise<TestNode> {
  const handler = restate.createEndpointHandler({ services: [tenant], logger: () => undefined });
  const server = createServer(handler);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const file = join(lab.folder, "master.key");
  writeFileSync(file, randomBytes(32).toString("hex"));
  const node = await lab.start("node", {
    ENCRYPTION__MASTER_KEY_FILE: file,
    EXPERIMENTAL_ENABLE_VQUEUES: "true",
    EXPERIMENTAL_ENABLE_SCOPED_VIRTUAL_OBJECTS: "true",
    DEFAULT_NUM_PARTITIONS: "2",
  });
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await exchange("POST", `${node.addresses.admin}deployments`, { uri });
  return node;
}

async function rows({ addresses }: TestNode, query: string): Promise<Record<string, string>[]> {
  return (await exchange("POST", `${addresses.admin}query`, { query })).json.rows;
}

/** Every route that reads, for everything that there is, and as an open page asks for it. */
function pathsOf(ids: readonly string[]): readonly string[] {
  const values: Readonly<Record<string, readonly string[]>> = {
    invocation_id: ids,
    service: ["Tenant"],
    handler: ["emit"],
    key: ["emit"],
    name: ["refusing", "down", "text"],
    index: ["0", "1", "2"],
  };
  const expand = (path: string): string[] => {
    const [place, name = ""] = /\{(\w+)\}/.exec(path) ?? [];
    if (place === undefined) return [path];
    return (values[name] ?? []).flatMap((value) => expand(path.replace(place, value)));
  };
  const reads = ALL_ROUTES.filter(({ method, path }) => method === "GET" && !ENDLESS.test(path));
  const pages = [
    "summary?wait=1s",
    "invocations?wait=1s&about=true",
    "objects/Tenant/emit?scope=acme",
  ];
  return [...reads.flatMap(({ path }) => expand(path)), ...pages.map((page) => `/stet/${page}`)];
}

/** Streams, and requests that wait for an end. */
const ENDLESS = /\/(follow|changes|result)$/;

/** The routes and tables that show a text. */
async function findText(node: TestNode, ids: readonly string[], text: string): Promise<string[]> {
  const found: string[] = [];
  const forms = [text, Buffer.from(text).toString("hex"), [...Buffer.from(text)].join(",")];
  const look = (where: string, answer: string) => {
    if (forms.some((form) => answer.includes(form))) found.push(where);
  };
  for (const path of pathsOf(ids)) {
    look(path, await (await fetch(new URL(path, node.addresses.admin))).text());
  }
  for (const name of TABLES.keys()) {
    look(name, JSON.stringify(await rows(node, `SELECT * FROM ${name}`)));
  }
  return found;
}

test("events and caches keep nothing of a destroyed scope, and other events go on", async () => {
  const [node, receiver] = [await start(), new Receiver()];
  onTestFinished(() => receiver.close());
  await receiver.listen();
  const { admin, ingress } = node.addresses;
  const destinations = `${admin}stet/events/destinations`;
  const statuses = { refusing: 422, down: 503 };
  for (const [name, status] of Object.entries(statuses)) {
    receiver.answers.set(name, (response, { body }) => response.writeHead(status).end(body));
    const settings = { retry_initial_interval: "1h", retry_max_interval: "1h" };
    await exchange("PUT", `${destinations}/${name}`, { url: receiver.urlOf(name), ...settings });
  }
  const call = (scope: string, how: string, handler: string, input: unknown) =>
    post(`${ingress}restate/scope/${scope}/${how}/Tenant/${handler}/${handler}`, input);
  for (const [scope, text] of Object.entries({ acme: ACME, other: OTHER })) {
    for (const to of Object.keys(statuses)) await call(scope, "call", "emit", { to, text });
    for (const handler of ["fail", "retry", "pause"]) await call(scope, "send", handler, text);
  }
  const letters = async () =>
    (await exchange("GET", `${destinations}/refusing/dead-letters`)).json.dead_letters;
  const resend = async () =>
    (await exchange("POST", `${destinations}/refusing/dead-letters/resend`, {})).json;
  await expect.poll(letters, PATIENTLY).toHaveLength(2);
  await resend();
  await expect.poll(letters, PATIENTLY).toHaveLength(2);
  // An operator corrects a dead letter that was sent again.
  const rerun = `${admin}stet/invocations/${(await letters())[0].id}/rerun`;
  expect((await exchange("POST", rerun, { input: `"${ACME} corrected"` })).status).toBe(200);
  await expect.poll(letters, PATIENTLY).toHaveLength(3);
  const waiting = "SELECT id FROM sys_invocation WHERE status IN ('backing-off', 'paused')";
  await expect.poll(() => rows(node, waiting), PATIENTLY).toHaveLength(5);
  const ids = (await rows(node, "SELECT id FROM sys_invocation")).map(({ id = "" }) => id);
  expect(await findText(node, ids, ACME)).toEqual(
    expect.arrayContaining([
      "/stet/summary?wait=1s",
      "/stet/invocations?wait=1s&about=true",
      "/stet/events/destinations/refusing/dead-letters",
      "sys_invocation",
      "sys_journal",
    ]),
  );
  receiver.answers.delete("down");

  await ask(node, "keys.destroy", { scope: "acme" });

  expect(await findText(node, ids, ACME)).toEqual([]);
  const bodies = (path: string) => receiver.at(path).map(({ body }) => JSON.parse(body));
  await expect.poll(() => bodies("down"), PATIENTLY).toEqual([ACME, OTHER]);
  receiver.answers.delete("refusing");
  expect(await resend()).toMatchObject({ resent: 1, dropped: 2, refused: [] });
  await expect.poll(() => bodies("refusing").slice(5), PATIENTLY).toEqual([OTHER]);
  expect(await letters()).toEqual([]);

  // No invocation changes with this destruction, so nothing else renews an open page.
  await call("quiet", "call", "fail", "quietsecret");
  const page = async () => (await fetch(`${admin}stet/invocations?wait=1s`)).text();
  await expect.poll(page, PATIENTLY).toContain("quietsecret");
  const versions = async () => new Set([await page(), await page()]).size;
  await expect.poll(versions, PATIENTLY).toBe(1);
  await ask(node, "keys.destroy", { scope: "quiet" });
  expect(await page()).not.toContain("quietsecret");
});
