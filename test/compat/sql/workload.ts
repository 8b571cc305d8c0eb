/** Invocations in every state, the same on every server, and names to tell them by. */
import { setTimeout as sleep } from "node:timers/promises";
import { gates } from "../conformance/support/wait.ts";

const POLL_MS = 100;
const DEADLINE_MS = 60_000;
const LONG_MS = 3_600_000;

/** A call: its target, its input, and what else is said of it. */
type Call = readonly [target: string, input?: unknown, headers?: Readonly<Record<string, string>>];

/** Calls that wait for their end. */
const ENDED: Readonly<Record<string, Call>> = {
  echo: ["Basic/echo", "hello"],
  echo2: ["Basic/echo", { a: [1, 2.5, "ü"] }],
  fail: ["Basic/fail", { code: 409, message: "100% declined_" }],
  fail2: ["Suspending/fail", { message: "declined by 'bank'" }],
  add: ["Store/ada/add", 2],
  add2: ["Store/ada/add", 40],
  set: ["Store/bob/set", { name: "Bob", note: "a_b" }],
  done: ["Flow/w2/run", {}],
  resolved: ["Flow/w2/resolve", "yes"],
};

/** The state in which every call ends up that is not over. */
const OPEN: Readonly<Record<string, readonly [status: string, ...Call]>> = {
  held: ["running", "Basic/hold", { subject: "" }],
  holder: ["running", "Store/lock/hold", { subject: "" }],
  asleep: ["suspended", "Suspending/sleep", { ms: LONG_MS }],
  limited: ["running", "/restate/scope/lim/call/Basic/hold", { subject: "" }, limitKey("k1")],
  waiting: ["pending", "Store/lock/hold", { subject: "" }],
  waiting2: ["pending", "Store/lock/add", 1],
  blocked: ["pending", "/restate/scope/lim/call/Basic/hold", { subject: "" }, limitKey("k1")],
  paused: ["paused", "Basic/flaky", { subject: "", failures: 1e9 }],
  killed: ["completed", "Basic/hold", { subject: "" }],
  cancelled: ["completed", "Suspending/sleep", { ms: LONG_MS }],
};

function limitKey(key: string): Readonly<Record<string, string>> {
  return { "x-restate-limit-key": key };
}

interface InvocationRow {
  readonly status: string;
  readonly last_failure?: string | null;
  readonly journal_size: number;
}

/** One server, and the ids that its invocations got. */
export class Workload {
  readonly ids = new Map<string, string>();
  readonly #ingress: string;
  readonly #admin: string;
  readonly #subject: string;

  /** @param subject tells the handlers of this process apart, which serve all servers */
  constructor({ ingress, admin }: { ingress: string; admin: string }, subject: string) {
    this.#ingress = ingress;
    this.#admin = admin;
    this.#subject = subject;
  }

  async begin(endpoint: string): Promise<void> {
    await this.#send("POST", `${this.#admin}/deployments`, { uri: endpoint });
    const rule = { pattern: "lim/*", limits: { concurrency: 1 }, description: "one at a time" };
    await this.#send("PUT", `${this.#admin}/limits/rules`, [rule]);
    for (const [name, call] of Object.entries(ENDED)) {
      this.ids.set(name, await this.#call(name, call));
      await this.#whenIn(name, "completed");
    }
    for (const [name, [status, ...call]] of Object.entries(OPEN)) {
      this.ids.set(name, await this.#call(name, call));
      const verb = { paused: "pause", killed: "kill", cancelled: "cancel" }[name];
      if (verb !== undefined) {
        if (name === "paused") await this.#when(name, ({ last_failure }) => !!last_failure);
        // With its first step, which both servers then keep.
        else if (name === "killed") await this.#when(name, (row) => row.journal_size === 2);
        else await this.#whenIn(name, "suspended");
        await this.#send("PATCH", `${this.#admin}/invocations/${this.ids.get(name)}/${verb}`);
      }
      await this.#whenIn(name, status);
    }
    this.ids.set("later", await this.#call("later", ["Basic/echo", 1], "?delay=1h"));
    await this.#whenIn("later", "scheduled");
  }

  /** Lets the handlers end. */
  end(): void {
    for (const name of this.ids.keys()) gates.open(`${this.#subject}${name}`);
  }

  /** Starts a call and returns its id. */
  async #call(name: string, [target, input, headers]: Call, query = ""): Promise<string> {
    const path = target.startsWith("/restate")
      ? target.replace("/call/", "/send/")
      : `/${target}/send`;
    const hasSubject = typeof input === "object" && input !== null && "subject" in input;
    const body = hasSubject ? { ...input, subject: `${this.#subject}${name}` } : input;
    const url = `${this.#ingress}${path}${query}`;
    const own = target.startsWith("Flow/") ? {} : { "idempotency-key": name };
    const answer = await this.#send("POST", url, body, { ...own, ...headers });
    return (answer as { readonly invocationId: string }).invocationId;
  }

  #whenIn(name: string, status: string): Promise<void> {
    return this.#when(name, (row) => row.status === status);
  }

  async #when(name: string, isMet: (row: InvocationRow) => boolean): Promise<void> {
    const id = this.ids.get(name);
    const columns = "status, last_failure, journal_size";
    const query = `SELECT ${columns} FROM sys_invocation WHERE id = '${id}'`;
    const giveUpAtMs = Date.now() + DEADLINE_MS;
    for (;;) {
      const answer = await this.#send("POST", `${this.#admin}/query`, { query });
      const [row] = (answer as { readonly rows: readonly InvocationRow[] }).rows;
      if (row !== undefined && isMet(row)) return;
      if (Date.now() > giveUpAtMs) {
        throw new Error(`${name} does not get there: ${JSON.stringify(row)}`);
      }
      await sleep(POLL_MS);
    }
  }

  async #send(
    method: string,
    url: string,
    body?: unknown,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<unknown> {
    const answer = await fetch(url, {
      method,
      headers: { "content-type": "application/json", accept: "application/json", ...headers },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${method} ${url}: ${answer.status} ${text}`);
    return text === "" ? undefined : JSON.parse(text);
  }
}
