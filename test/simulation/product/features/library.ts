/**
 * Tenants talk to an agent that runs on the real SDK and `stet-library`. The model and the people
 * who approve keep their own records, with which the checks compare what Stet has.
 */
import { discover, SdkAttempt } from "../../nodes/sdk-endpoint.ts";
import type { Feature } from "../feature.ts";
import { TRAFFIC_MS } from "../plan.ts";
import { readBudgets } from "../rest.ts";
import { RECOVERY_MS, type Run } from "../run.ts";
import type { Use } from "../use-ledger.ts";
import { beginFanOut, checkFanOut } from "./library-fan-out.ts";
import { beginJobs, checkJobs, witnessesOf } from "./library-jobs.ts";
import { checkSchedule, redeploySchedule } from "./library-schedule.ts";
import { BUDGET, type Outside, type Report, SLOTS, serve } from "./library-service.ts";

const PATH = "/library/";
const REGISTRATION = { uri: `http://agent:9080${PATH}`, apply_rules: true };
const MANIFEST = await discover(serve);
/** More than all replies use, so the budget tells unsettled reservations from settled ones. */
const RESERVED = 100_000;
/** The tenant `greedy` reserves and uses this for each step. Its budget pays for two. */
const GREEDY_TOKENS = 0.4 * BUDGET;
const STEPS = ["answer", "summary", "rating"];
/** All tenants use the same keys, and so the same names of streams. `fickle` cancels its call. */
const CHATS = ["acme/k0", "acme/k1", "globex/k0", "greedy/k0", "fickle/k0"].map((name, at) => {
  const [tenant = "", key = ""] = name.split("/");
  return { name, tenant, key, choice: at % 2 === 0 ? "Approve" : "Decline" };
});

type Chat = (typeof CHATS)[number];

/** A request that the model has served. */
interface ModelRequest {
  readonly chat: Chat;
  readonly step: string;
  readonly words: string[];
  readonly use: Use;
}

const scenes = new WeakMap<Run, Scene>();
const sceneOf = (run: Run) => scenes.get(run) as Scene;

export const LIBRARY: Feature = {
  name: "library",
  oneIn: 4,
  configure(run) {
    const scene = new Scene(run);
    scenes.set(run, scene);
    const served = (request: Request) => serve(request, scene, witnessesOf(run));
    return {
      endpoint: {
        ...{ path: PATH, manifest: MANIFEST },
        start: (deployment) => (connection) => new SdkAttempt(deployment, connection, served),
      },
    };
  },
  setUp: (run) => run.administer("POST /deployments", REGISTRATION),
  async traffic(run) {
    const chats = CHATS.map((chat) => sceneOf(run).begin(chat));
    await Promise.all([
      ...chats,
      redeploySchedule(run, REGISTRATION),
      beginFanOut(run),
      beginJobs(run),
    ]);
  },
  async probe(run) {
    await sceneOf(run).finish();
    await run.settle(checkSchedule(run, REGISTRATION));
    await run.settle(checkFanOut(run));
    await run.settle(checkJobs(run));
  },
  check: (run) => run.settle(sceneOf(run).check()),
};

class Scene implements Outside {
  readonly #run: Run;
  readonly #requests: ModelRequest[] = [];
  /** The path of the link that each person chooses. */
  readonly #links = new Map<Chat, string>();
  /** Undefined for a call that was cancelled. */
  readonly #reports = new Map<Chat, Report | undefined>();
  /** Those who decline are slow, so that their approvals are open during faults and backups. */
  #isAnswering = (chat: Chat) => chat.choice === "Approve";

  constructor(run: Run) {
    this.#run = run;
  }

  /** The model has other words for each request. It may be busy, or break off. */
  async ask(name: string, step: string, { signal, append }: Parameters<Outside["ask"]>[2]) {
    const { random, world, ledger } = this.#run;
    if (random.oneIn(12)) {
      throw Object.assign(new Error("busy"), { status: 429, headers: { "retry-after-ms": "200" } });
    }
    const [chat, words] = [chatOf(name), [] as string[]];
    const start = { name: `${name} ${step}`, startMs: world.nowMs, isStart: true, isFirst: false };
    const use: Use = { ...start, path: `assistant/${chat.tenant}`, words: 0 };
    const id = this.#requests.push({ chat, step, words, use }) - 1;
    ledger.uses.push(use);
    this.#run.log(`the model gets the request ${id} for the ${step} of ${name}`);
    for (let count = random.between(1, 4); count > 0; count--) {
      await this.#run.pause(random.nextBelow(150));
      signal.throwIfAborted();
      if (random.oneIn(25)) throw new Error("The model has broken off");
      words.push(`${name} ${id}.${count}`);
      append?.(words.at(-1) as string);
    }
    use.endMs = world.nowMs;
    return { id, tokens: chat.tenant === "greedy" ? GREEDY_TOKENS : words.length };
  }

  mail(name: string, links: Readonly<Record<string, string>>): void {
    const chat = chatOf(name);
    this.#links.set(chat, new URL(`${links[chat.choice]}`).pathname);
    if (this.#isAnswering(chat)) this.#run.begin(this.#click(chat));
  }

  async begin(chat: Chat): Promise<void> {
    const run = this.#run;
    await run.pause(run.random.nextBelow(TRAFFIC_MS / 2));
    const { status, text } = await this.#request(chat, "send");
    if (status !== 202) throw new Error(`${chat.name} is refused with ${status} ${text}`);
    if (chat.tenant !== "fickle") return;
    await run.pause(run.random.nextBelow(1_000));
    await run.ask("admin", `PATCH /invocations/${JSON.parse(text).invocationId}/cancel`);
  }

  /** Clients repeat their calls and people their choices, since a restore may have lost both. */
  async finish(): Promise<void> {
    const run = this.#run;
    for (const chat of CHATS) run.begin(this.#awaitReport(chat));
    // A retry of `greedy` may wait for its budget, but must not keep the others waiting.
    const others = CHATS.filter(({ tenant }) => tenant !== "greedy");
    const haveAsked = () => others.every((it) => this.#links.has(it) || this.#reports.has(it));
    await run.until(haveAsked, "open approvals and a spent budget keep no permit", RECOVERY_MS);
    for (const ledger of run.ledgers) {
      const paid = new Set(ledger.under("assistant/greedy").map(({ name }) => name));
      if (paid.size * GREEDY_TOKENS > BUDGET) throw new Error(`A budget has paid for ${[...paid]}`);
    }
    await run.settle(
      run.putRules([["assistant/greedy", { budgets: [`${99 * BUDGET}tokens/1mo`] }]]),
    );
    this.#isAnswering = () => true;
    for (const chat of this.#links.keys()) run.begin(this.#click(chat));
    await run.until(() => this.#reports.size === CHATS.length, "the agent answers", RECOVERY_MS);
  }

  async check(): Promise<void> {
    const used = new Map<string, number>();
    for (const [chat, report] of this.#reports) {
      if (report !== undefined) this.#checkReport(chat, report);
      for (const step of ["answer", "summary"]) await this.#checkStream(chat, step, report);
      if (chat.tenant === "greedy" || chat.tenant === "fickle") continue;
      const own = this.#requests.filter((it) => it.chat === chat && it.use.isRecorded);
      const tokens = own.flatMap(({ words }) => words).length;
      used.set(chat.tenant, (used.get(chat.tenant) ?? 0) + tokens);
    }
    for (const ledger of this.#run.ledgers) ledger.checkConcurrency("assistant", SLOTS);
    // A permit that is not given back with its amount keeps its cost, so its words are missing.
    const budgets = await readBudgets(this.#run);
    for (const [tenant, tokens] of used) {
      const charged = budgets.get(`assistant/${tenant}`)?.[0]?.used;
      if (charged !== undefined && charged % RESERVED === tokens) continue;
      throw new Error(`${tenant} has used ${tokens} tokens, and is charged ${charged}`);
    }
  }

  #checkReport(chat: Chat, report: Report): void {
    const areOwn = STEPS.every((step, at) => {
      const reply = report.replies[at];
      if (reply === null) return chat.tenant === "greedy";
      const request = reply && this.#requests[reply.id];
      if (request?.chat !== chat || request.step !== step) return false;
      request.use.isRecorded = true;
      return request.use.endMs !== undefined;
    });
    if (areOwn && report.choice === chat.choice && `${report.history}` === chat.name) return;
    throw new Error(`${chat.name} gets ${JSON.stringify(report)}`);
  }

  /** A reader who follows the resets is left with the words of the reply that the handler got. */
  async #checkStream(chat: Chat, step: string, report: Report | undefined): Promise<void> {
    const line = `GET /stet.streams/@${chat.tenant}/${step}-${chat.key}?offset=-1`;
    const { status, text } = await this.#run.ask("ingress", line);
    const shown: string[] = [];
    for (const message of status === 404 ? [] : JSON.parse(text)) {
      if (typeof message === "string") shown.push(message);
      else shown.length -= message.drop;
    }
    const own = this.#requests.filter((it) => it.chat === chat && it.step === step);
    const whole = own.filter(({ use }) => (report ? use.isRecorded : use.endMs !== undefined));
    if (whole.some(({ words }) => `${words}` === `${shown}`)) return;
    if (shown.length === 0 && (report === undefined || whole.length === 0)) return;
    throw new Error(`The ${step} of ${chat.name} is ${text}`);
  }

  #request({ name, tenant, key }: Chat, mode: "call" | "send") {
    const json = { name, tokens: tenant === "greedy" ? GREEDY_TOKENS : RESERVED };
    const line = `POST /restate/scope/${tenant}/${mode}/Agent/${key}/answer`;
    return this.#run.ask("ingress", line, { json, headers: { "idempotency-key": key } });
  }

  async #awaitReport(chat: Chat): Promise<void> {
    const { status, text } = await this.#request(chat, "call");
    const isCancelled = status === 409 && chat.tenant === "fickle";
    if (status !== 200 && !isCancelled) throw new Error(`${chat.name} gets ${status} ${text}`);
    this.#reports.set(chat, isCancelled ? undefined : JSON.parse(text));
  }

  async #click(chat: Chat): Promise<void> {
    const run = this.#run;
    await run.pause(run.random.nextBelow(500));
    const { status, text } = await run.ask("ingress", `POST ${this.#links.get(chat)}`);
    if (status === 200 || chat.tenant === "fickle" || (run.isRestored && status === 404)) return;
    throw new Error(`The link of ${chat.name} gets ${status} ${text}`);
  }
}

function chatOf(name: string): Chat {
  return CHATS.find((chat) => chat.name === name) as Chat;
}
