/** Each function is one kind of user. It makes its calls and checks their results. */
import { createHash } from "node:crypto";
import type { Client } from "./client.ts";
import { DEPLOYMENTS, type Deployment } from "./workers.ts";

export interface User {
  readonly client: Client;
  readonly deployment: Deployment;
  /** The name is unique within the day. The names of the user's calls begin with it. */
  readonly name: string;
  /** All calls of a tenant are in one partition. */
  readonly tenant?: string;
}

const BUDGET_TOKENS = 100_000;

const digest = (text: string): string => createHash("sha256").update(text).digest("hex");

function same(found: unknown, expected: unknown): void {
  if (found === expected) return;
  throw new Error(
    `the result is ${String(found).slice(0, 80)}, not ${String(expected).slice(0, 80)}`,
  );
}

function pathOf({ deployment, tenant }: User, handler: string): string {
  const scope = tenant === undefined ? "" : `/scope/${tenant}`;
  return `/restate${scope}/call/${deployment.prefix}${handler}`;
}

function invoke(user: User, handler: string, input: object = {}): Promise<unknown> {
  const body = { call: user.name, ...input };
  return user.client.json(pathOf(user, handler), { body, idempotencyKey: user.name });
}

/** Orders 2 kB of goods, so many times in a row. */
export async function order(user: User, times = 1): Promise<void> {
  for (let time = 0; time < times; time++) {
    const name = `${user.name}.${time}`;
    const text = "".padEnd(2_000, name);
    await user.client.track(name, ["charge", "ship"], async () =>
      same(await invoke({ ...user, name }, "Shop/order", { text }), digest(text)),
    );
  }
}

/** Runs a step that takes `seconds`, and fails `failures` times with 15 s between the tries. */
export function job(user: User, seconds: number, failures = 0): Promise<void> {
  return user.client.track(user.name, ["prepare", "work", "report"], async () =>
    same(await invoke(user, "Shop/job", { seconds, failures }), user.name),
  );
}

/** Hangs up on a job of 10 s, and asks for its result with the same key later. */
export function impatientJob(user: User): Promise<void> {
  const { client, name } = user;
  const input = { call: name, seconds: 10, failures: 0 };
  return client.track(name, ["prepare", "work", "report"], async () => {
    const signal = AbortSignal.timeout(1_000);
    const options = { body: input, idempotencyKey: name, signal };
    await client.json(pathOf(user, "Shop/job"), options).catch((error) => {
      if (!signal.aborted) throw error;
    });
    await client.pause(3_000);
    same(await invoke(user, "Shop/job", input), name);
  });
}

/** Lets the history of a chat grow to each of the sizes, in one turn each. */
export async function chat(user: User, sizes: readonly number[]): Promise<void> {
  let history = "";
  for (const [turn, bytes] of sizes.entries()) {
    const name = `${user.name}.${turn}`;
    await user.client.track(name, ["reply"], async () =>
      same(await invoke({ ...user, name }, `Chat/${user.name}/turn`, { bytes }), digest(history)),
    );
    history = history.padEnd(bytes, name);
  }
}

/** Uploads a document, whose pages fan out into calls of their own, and gets it back. */
export function upload(user: User, bytes: number, pages: number): Promise<void> {
  const text = "".padEnd(bytes, user.name);
  const [converted, size] = [text.toUpperCase(), Math.ceil(bytes / pages)];
  const digests = Array.from({ length: pages }, (_, page) =>
    digest(converted.slice(page * size, (page + 1) * size)),
  );
  return user.client.track(user.name, ["convert"], async () =>
    same(await invoke(user, "Shop/document", { text, pages }), `${digests.join()}\n${converted}`),
  );
}

/** Asks the model, and follows its answer of ten words a second as a page does. */
export function ask(user: User, words: number, tokens = words): Promise<void> {
  const { client, name, tenant } = user;
  const stream = `/stet.streams/@${tenant}/${name}`;
  return client.track(name, ["answer"], async () => {
    await client.json(stream, { method: "PUT" });
    const [result, shown] = await Promise.all([
      invoke(user, "Assistant/answer", { words, tokens }),
      follow(client, stream),
    ]);
    same(result, name);
    same(shown.join(), [...Array(words).keys()].join());
  });
}

async function follow(client: Client, stream: string): Promise<readonly string[]> {
  const shown: string[] = [];
  for (let offset: unknown = "-1"; ; ) {
    const path = `${stream}?offset=${offset}&live=long-poll`;
    const { status, headers, text } = await client.send(path, { method: "GET" });
    if (status >= 300) throw new Error(`the stream answers ${status} ${text}`);
    for (const message of JSON.parse(text || "[]") as (string | { drop: number })[]) {
      if (typeof message === "string") shown.push(message);
      else shown.length -= message.drop;
    }
    if (headers["stream-closed"] === "true") return shown;
    offset = headers["stream-next-offset"];
  }
}

/** Spends a tenant's whole budget with one answer. The next one has to be refused unpaid. */
export async function overspend(user: User): Promise<void> {
  await ask(user, 10, BUDGET_TOKENS);
  const { client } = user;
  const call = `${user.name}.more`;
  await client.track(call, [], async () => {
    const options = { body: { call, words: 10, tokens: 10 }, idempotencyKey: call };
    same((await client.send(pathOf(user, "Assistant/answer"), options)).status, 429);
    same(client.site.ledger.runsOf(call).length, 0);
  });
}

/** Asks for a refund. A manager finds the link in the mail, and approves after a while. */
export function refund(user: User, thinkMs: number): Promise<void> {
  const { client, name } = user;
  const findLink = () => client.site.ledger.runsOf(name).find(({ end }) => end?.kind === "done");
  const approve = async (): Promise<void> => {
    while (findLink() === undefined) await client.pause(500);
    await client.pause(thinkMs);
    await client.json(findLink()?.end?.note as string);
  };
  return client.track(name, ["mail", "refund"], async () => {
    const [choice] = await Promise.all([invoke(user, "Assistant/refund"), approve()]);
    same(choice, "Approve");
  });
}

const CONTRACT = `${DEPLOYMENTS.balanced.prefix}Contract`;

/** Sends a workflow on its way that waits for a signature. */
export function draftContract(client: Client, call: string): Promise<void> {
  return client.track(call, ["draft"], async () => {
    await client.json(`/${CONTRACT}/${call}/run/send`, { body: { call } });
    while (client.site.ledger.runsOf(call).at(-1)?.end === undefined) await client.pause(100);
  });
}

/** Signs, and waits for the end of that workflow. */
export function signContract(client: Client, call: string): Promise<void> {
  return client.track(call, ["file"], async () => {
    await client.json(`/${CONTRACT}/${call}/sign`, { body: { call }, idempotencyKey: call });
    const attach = `/restate/workflow/${CONTRACT}/${call}/attach`;
    same(await client.json(attach, { method: "GET" }), call);
  });
}
