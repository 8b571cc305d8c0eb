/**
 * A process whose handlers run programs as ordinary async code. Its parameters are its port, and
 * the modes that it serves. `interpreter.py` does the same in Python.
 */
import { createServer } from "node:http2";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import * as stet from "#libraries/handlers/index";
import type { Answer, Event, Outcome } from "./messages.ts";
import type { Combinator, Part, Program } from "./program.ts";

type Context = stet.ObjectContext<restate.UntypedState, string | undefined>;
type Combine = (members: readonly Promise<Outcome>[]) => Promise<unknown>;

const [port, ...modes] = process.argv.slice(2);
const limit = stet.limit("typescript", { eachKey: { concurrency: 1 } });
const tickets = new Map<number, (answer: Answer) => void>();
const failedKeys = new Set<string>();
let numbers = 0;

const echo = restate.service({
  name: "TypeScriptEcho",
  handlers: {
    async echo(_: restate.Context, { id, amount, fails }: Part) {
      await sleep(amount);
      if (fails !== undefined) throw new restate.TerminalError(`failure ${id}`);
      return `value ${id}`;
    },
  },
});

function outcomeOf(error: unknown): Outcome {
  if (error instanceof AggregateError) return outcomeOf(error.errors[0]);
  if (error instanceof restate.TimeoutError) return "timeout";
  if (!(error instanceof restate.TerminalError)) return `unexpected ${error}`;
  if (error.code === 409) return "cancelled";
  return /failure \d+/.exec(error.message)?.[0] ?? `unexpected ${error}`;
}

/** An `AggregateError` would be retried. */
function throwFirst(error: unknown): never {
  throw error instanceof AggregateError ? error.errors[0] : error;
}

class Attempt {
  readonly #number = ++numbers;
  readonly #key: string;

  constructor(context: Context) {
    this.#key = context.key;
    this.#report({ type: "attempt", invocation: context.request().id });
  }

  async main(context: Context, { root, failsOnce }: Program): Promise<Outcome> {
    const [ended] = await Promise.allSettled([this.#run(context, root)]);
    if (failsOnce && !failedKeys.has(this.#key)) {
      failedKeys.add(this.#key);
      throw new Error("The handler fails once");
    }
    return ended.status === "fulfilled" ? ended.value : throwFirst(ended.reason);
  }

  #report(event: Event): void {
    process.stdout.write(
      `${JSON.stringify({ ...event, key: this.#key, attempt: this.#number })}\n`,
    );
  }

  #run(context: Context, part: Part): Promise<Outcome> {
    return this.#finish(part, this.#begin(context, part));
  }

  #begin(context: Context, part: Part): () => Promise<Outcome> {
    this.#report({ type: "begin", id: part.id });
    try {
      const promise = this.#make(context, part);
      return () => promise;
    } catch (error) {
      return () => Promise.reject(error);
    }
  }

  async #finish({ id }: Part, begun: () => Promise<Outcome>): Promise<Outcome> {
    try {
      const outcome = await begun();
      this.#report({ type: "end", id, outcome });
      return outcome;
    } catch (error) {
      this.#report({ type: "end", id, outcome: outcomeOf(error) });
      throw error;
    }
  }

  #make(context: Context, part: Part): Promise<Outcome> {
    switch (part.kind) {
      case "step":
        return this.#step(context, part);
      case "run":
      case "call":
      case "sleep":
      case "awakeable":
        return this.#sdkPromise(context, part);
      case "sdk":
        return this.#sdkCombinator(context, part);
      case "state": {
        const before = context.get<number>("last");
        context.set("last", part.id);
        return before.then((id) => `value ${id ?? 0}`);
      }
      case "append":
        return context
          .stream(this.#key)
          .append("message")
          .then(() => `value ${part.id}`);
      case "approval": {
        const choice = `value ${part.id}`;
        return context.approval({
          title: "Go on?",
          choices: ["No", choice],
          timeout: { hours: 1 },
          send: ({ links }) => this.#act(part, links[choice]),
        }) as Promise<Outcome>;
      }
      default:
        return this.#block(context, part).then(() => "done");
    }
  }

  async #block(context: Context, { kind, children, amount = 0 }: Part): Promise<unknown> {
    const run = (child: Part) => this.#run(context, child);
    const [first, second] = children as [Part, Part];
    const queue = [...children];
    const work = async () => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) await run(next);
    };
    switch (kind) {
      case "sequence":
        return await work();
      case "pool":
        return await Promise.all(Array.from({ length: amount }, work));
      case "helper":
        for (let turn = 0; turn < amount; turn++) await undefined;
        return await run(first);
      case "ahead": {
        const begun = this.#begin(context, first);
        await run(second);
        return await this.#finish(first, begun);
      }
      case "catch":
        return await run(first).catch(() => run(second));
      case "stoppable":
        return await context.stoppable((inner) => this.#run(inner, first));
      default:
        return await (Promise[kind as Combinator] as Combine)
          .call(Promise, children.map(run))
          .catch(throwFirst);
    }
  }

  #step(context: Context, part: Part): Promise<Outcome> {
    const { id, hasLimit, isStreamed, maxAttempts, timeoutMs } = part;
    const options = {
      ...(hasLimit && { limit: limit.of(this.#key) }),
      ...(maxAttempts && { maxRetryAttempts: maxAttempts, initialRetryInterval: 5 }),
      ...(timeoutMs !== undefined && { timeout: timeoutMs }),
    };
    const write = (draft: stet.Draft<string>) => {
      draft.append("token");
      return this.#act(part);
    };
    return isStreamed
      ? context.stream(`${this.#key}-${id}`).run("work", write, options)
      : context.step("work", () => this.#act(part), options);
  }

  #sdkPromise(context: Context, part: Part): restate.RestatePromise<Outcome> {
    const { kind, id, amount = 0 } = part;
    if (kind === "run") return context.run("work", () => this.#act(part));
    if (kind === "call") return context.serviceClient(echo).echo(part);
    if (kind === "sleep") {
      return context.sleep(amount).map((_, error) => (error ? throwFirst(error) : `value ${id}`));
    }
    const { id: awakeable, promise } = context.awakeable<Outcome>();
    this.#report({ type: "awakeable", id, awakeable });
    return promise;
  }

  async #sdkCombinator(context: Context, part: Part): Promise<Outcome> {
    const members = part.children.map((child) => this.#sdkPromise(context, child));
    const ignore = (error: unknown) => outcomeOf(error) === "cancelled" && throwFirst(error);
    const watch = () => part.isShared && members[0]?.catch(ignore);
    const [, outcome] = await Promise.all([
      part.style === 0 && watch(),
      this.#combine(part, members),
      part.style === 1 && watch(),
    ]);
    return outcome;
  }

  async #combine(part: Part, members: restate.RestatePromise<Outcome>[]): Promise<Outcome> {
    const { RestatePromise } = restate;
    const { combinator, timeoutMs = 0 } = part;
    if (combinator === undefined) return `${await members[0]?.orTimeout(timeoutMs)}`;
    if (combinator === "all") return (await RestatePromise.all(members)).join();
    if (combinator === "race") return await RestatePromise.race(members);
    if (combinator === "any") return await RestatePromise.any(members).catch(throwFirst);
    const settled = await RestatePromise.allSettled(members);
    return settled
      .map((it) => (it.status === "fulfilled" ? it.value : outcomeOf(it.reason)))
      .join();
  }

  async #act({ id }: Part, link?: string): Promise<Outcome> {
    const ticket = ++numbers;
    this.#report({ type: "action", id, ticket, ...(link && { link }) });
    const { result } = await new Promise<Answer>((resolve) => tickets.set(ticket, resolve));
    if (result === "value") return `value ${id}`;
    throw new (result === "terminal error" ? restate.TerminalError : Error)(`failure ${id}`);
  }
}

function objectsOf(mode: string) {
  const run = (context: Context, program: Program) => new Attempt(context).main(context, program);
  const options = {
    retryPolicy: { initialInterval: 20, maxInterval: 500 },
    ...(mode === "Suspending" && { inactivityTimeout: 0 }),
  };
  const plain = (context: restate.ObjectContext, program: Program) =>
    run(stet.extend(context) as Context, program);
  return [
    stet.object({ name: `TypeScript${mode}`, scope: "none", options, handlers: { run } }),
    restate.object({ name: `TypeScript${mode}Old`, options, handlers: { run: plain } }),
  ];
}

/** Each mode is a deployment, whose address ends with its name. */
const endpoints = new Map(
  modes.map((mode) => {
    const services = [...objectsOf(mode), ...(mode === "Streaming" ? [echo] : [])];
    const bidirectional = mode !== "RequestResponse";
    return [mode, restate.createEndpointHandler({ services, bidirectional, logger() {} })];
  }),
);

createInterface(process.stdin)
  .on("line", (line) => {
    const answer: Answer = JSON.parse(line);
    tickets.get(answer.ticket)?.(answer);
    tickets.delete(answer.ticket);
  })
  .on("close", () => process.exit());
createServer((request, response) => {
  endpoints.get(request.url.split("/")[1] ?? "")?.(request, response);
}).listen(Number(port), "127.0.0.1", () => process.stderr.write(`Running on ${port}\n`));
