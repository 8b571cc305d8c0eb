/** Each function is one kind of user. It makes its calls and checks their results. */

import { createHash } from "node:crypto";
import { formatAwakeableId, type InvocationId } from "#core/model/index";
import { padWithNoise } from "#fixtures/noise";
import type { Client } from "./client.ts";
import { PAYMENT_ATTEMPTS } from "./ledger.ts";
import { DEPLOYMENTS, type Deployment } from "./workers.ts";

export interface User {
  readonly client: Client;
  readonly deployment: Deployment;
  /** The name is unique within the day. The names of the user's calls begin with it. */
  readonly name: string;
  /** All calls of a tenant are in one partition. */
  readonly tenant?: string;
  /** A user who has logged in has this. For the others, the backend calls. */
  readonly login?: { readonly token: string };
}

/** The policy of `jobOnce` allows one attempt, so a failed attempt shows as a lost call. */
export type JobHandler = "job" | "jobOnce";

const BUDGET_TOKENS = 100_000;
/** All SDKs count the awakeables of an invocation from here. */
const FIRST_AWAKEABLE = 17;

const digest = (text: string): string => createHash("sha256").update(text).digest("hex");

function same(found: unknown, expected: unknown): void {
  if (found === expected) return;
  throw new Error(
    `the result is ${String(found).slice(0, 80)}, not ${String(expected).slice(0, 80)}`,
  );
}

function pathOf({ deployment, tenant }: User, handler: string, mode = "call"): string {
  const scope = tenant === undefined ? "" : `/scope/${tenant}`;
  return `/restate${scope}/${mode}/${deployment.prefix}${handler}`;
}

function invoke(user: User, handler: string, input = {}, mode = "call"): Promise<unknown> {
  const options = { body: { call: user.name, ...input }, idempotencyKey: user.name, ...user.login };
  return user.client.json(pathOf(user, handler, mode), options);
}

/** The backend gets a token for the user, if the site has tokens. */
async function logIn(user: User): Promise<User> {
  const { client, tenant, name } = user;
  if (client.site.tokens === undefined) return user;
  const answer = await client.json("/stet.tokens", { body: { scope: tenant, user: name } });
  return { ...user, login: { token: (answer as { token: string }).token } };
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
export function job(
  user: User,
  seconds: number,
  failures = 0,
  handler: JobHandler = "job",
): Promise<void> {
  return user.client.track(user.name, ["prepare", "work", "report"], async () =>
    same(await invoke(user, `Shop/${handler}`, { seconds, failures }), user.name),
  );
}

/** Sends an archive whose step crashes its worker, and returns the invocation's id. */
export async function unpack(user: User): Promise<string> {
  return ((await invoke(user, "Shop/unpack", {}, "send")) as { invocationId: string }).invocationId;
}

/** Runs a step of 40 s that sends heartbeats, and would time out without them. */
export function render(user: User): Promise<void> {
  return user.client.track(user.name, ["render", "publish"], async () =>
    same(await invoke(user, "Studio/render", { seconds: 40 }), user.name),
  );
}

/** Pays at a bank that refuses. The call has to fail after its last attempt. */
export function pay(user: User, handler: "payByPolicy" | "payByStep"): Promise<void> {
  const { client, name } = user;
  const { ledger } = client.site;
  const startMs = Date.now();
  return client.track(name, [], async () => {
    const options = { body: { call: name }, idempotencyKey: name };
    same((await client.send(pathOf(user, `Shop/${handler}`), options)).status, 500);
    // An attempt that a crash has cut off counts too, and may have started no step.
    if (ledger.crashes.some(({ upMs }) => upMs > startMs)) return;
    const { length } = ledger.runsOf(name);
    if (length < PAYMENT_ATTEMPTS) throw new Error(`it has failed after ${length} attempts`);
  });
}

/**
 * Delivers a webhook whose row is deleted after its first step, so the job fails in its replays.
 * The ledger bounds its reads, and counts a second `mark` as a repeat.
 */
export function webhook(user: User): Promise<void> {
  const { client, name } = user;
  const marks = () => client.site.ledger.runsOf(name).filter(({ step }) => step === "mark");
  return client.track(name, ["prepare", "mark"], async () => {
    const options = { body: { call: name }, idempotencyKey: name };
    const { status, text } = await client.send(pathOf(user, "Webhooks/deliver"), options);
    same(`${status} ${text.includes("The provider is busy")}`, "500 true");
    while (!marks().some(({ end }) => end?.kind === "done")) await client.pause(500);
    // A crash may repeat the step, but only within one call of `onFailure`.
    same(new Set(marks().flatMap(({ end }) => (end?.kind === "done" ? end.note : []))).size, 1);
  });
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
    history = padWithNoise(history, bytes, name);
  }
}

/** Continues a chat whose only turn so far has saved this many bytes. */
export function resumeChat(user: User, bytes: number): Promise<void> {
  const name = `${user.name}.1`;
  const expected = digest(padWithNoise("", bytes, `${user.name}.0`));
  return user.client.track(name, ["reply"], async () =>
    same(await invoke({ ...user, name }, `Chat/${user.name}/turn`, { bytes }), expected),
  );
}

/** Uploads a document, whose pages fan out into calls of their own, and gets it back. */
export function upload(user: User, bytes: number, pages: number): Promise<void> {
  const text = padWithNoise("", bytes, user.name);
  const [converted, size] = [text.toUpperCase(), Math.ceil(bytes / pages)];
  const digests = Array.from({ length: pages }, (_, page) =>
    digest(converted.slice(page * size, (page + 1) * size)),
  );
  return user.client.track(user.name, ["convert"], async () =>
    same(await invoke(user, "Shop/document", { text, pages }), `${digests.join()}\n${converted}`),
  );
}

/** Sends letters in a fan-out, and reads its progress to the end. */
export function mailing(user: User, total: number): Promise<void> {
  const { client, name, tenant } = user;
  const letters = Array.from({ length: total }, (_, letter) => `${name}.${letter}`);
  return client.track(name, [], async () => {
    same(String(await invoke(user, "Assistant/mailing", { letters })), letters.join());
    for (const letter of letters) await client.track(letter, ["post"], async () => {});
    const progress = await client.json(`/stet.streams/@${tenant}/${name}`, { method: "GET" });
    const counts = (progress as { done: number }[]).map(({ done }) => done);
    same(counts.join(), [...Array(total + 1).keys()].join());
  });
}

/** Asks the model, and follows its answer of ten words a second as a page does. */
export function ask(visitor: User, words: number, tokens = words): Promise<void> {
  const { client, name, tenant } = visitor;
  const stream = `/stet.streams/@${tenant}/users/${name}`;
  return client.track(name, ["answer"], async () => {
    const [user] = await Promise.all([logIn(visitor), client.json(stream, { method: "PUT" })]);
    const [result, shown] = await Promise.all([
      invoke(user, "Assistant/answer", { words, tokens }),
      follow(user, stream),
    ]);
    same(result, name);
    same(shown.join(), [...Array(words).keys()].join());
  });
}

async function follow({ client, login }: User, stream: string): Promise<readonly string[]> {
  const shown: string[] = [];
  for (let offset: unknown = "-1"; ;) {
    const path = `${stream}?offset=${offset}&live=long-poll`;
    const { status, headers, text } = await client.send(path, { method: "GET", ...login });
    if (status >= 300) throw new Error(`the stream answers ${status} ${text}`);
    for (const message of JSON.parse(text || "[]") as (string | { drop: number })[]) {
      if (typeof message === "string") shown.push(message);
      else shown.length -= message.drop;
    }
    if (headers["stream-closed"] === "true") return shown;
    offset = headers["stream-next-offset"];
  }
}

/** Names streams of a tenant and of the backend to a service without a scope. */
export function snoop(visitor: User): Promise<void> {
  const { client, name } = visitor;
  const stream = `@${name}-owner/notes`;
  const isShownTo = async (tenant: string): Promise<boolean> => {
    const user = await logIn({ ...visitor, tenant });
    return JSON.stringify(await invoke(user, "Shop/peek", { stream })).includes("secret");
  };
  return client.track(name, [], async () => {
    await client.json(`/stet.streams/${stream}`, { method: "PUT", body: ["secret"] });
    same(await isShownTo(`${name}-owner`), true);
    if (await isShownTo(`${name}-other`)) throw new Error("it has read another tenant's stream");
    const { tenant: _, ...unscoped } = visitor;
    const { login } = await logIn(unscoped);
    const options = { body: { stream: "imports/7" }, idempotencyKey: name, ...login };
    same((await client.send(pathOf(unscoped, "Shop/peek"), options)).status, 400);
  });
}

/** Spends a tenant's whole budget with one answer. The next one has to be refused unpaid. */
export async function overspend(user: User): Promise<void> {
  await ask(user, 10, BUDGET_TOKENS);
  const { client } = user;
  const call = `${user.name}.more`;
  await client.track(call, [], async () => {
    const { login } = await logIn(user);
    const options = { body: { call, words: 10, tokens: 10 }, idempotencyKey: call, ...login };
    same((await client.send(pathOf(user, "Assistant/answer"), options)).status, 429);
    same(client.site.ledger.runsOf(call).length, 0);
  });
}

/** Asks for a refund. A manager finds the link in the mail, and approves after a while. */
export function refund(visitor: User, thinkMs: number): Promise<void> {
  const { client, name } = visitor;
  const findLink = () => client.site.ledger.runsOf(name).find(({ end }) => end?.kind === "done");
  const approve = async (user: User): Promise<void> => {
    while (findLink() === undefined) await client.pause(500);
    await Promise.all([client.pause(thinkMs), forgeApproval(user)]);
    await client.json(findLink()?.end?.note as string, { token: undefined });
  };
  return client.track(name, ["mail", "refund"], async () => {
    const user = await logIn(visitor);
    const [choice] = await Promise.all([invoke(user, "Assistant/refund"), approve(user)]);
    same(choice, "Approve");
  });
}

/** A caller with limits derives the awakeable from the refund's id, and has to be refused. */
async function forgeApproval(user: User): Promise<void> {
  const token = user.client.site.tokens?.restricted;
  if (token === undefined) return;
  const sent = (await invoke(user, "Assistant/refund", {}, "send")) as {
    invocationId: InvocationId;
  };
  const awakeable = formatAwakeableId(sent.invocationId, FIRST_AWAKEABLE);
  const path = `/restate/awakeables/${awakeable}/resolve`;
  const { status, text } = await user.client.send(path, { body: "Approve", token });
  if (status === 403 && text.includes("signed link")) return;
  throw new Error(`a caller that approves it without the link gets ${status} ${text}`);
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
