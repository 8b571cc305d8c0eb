/**
 * Calls whose result is asked for through every node as soon as one client has it.
 *
 * Handlers answer through the log, so that whoever lost it cannot answer. A result is read from the
 * leader's tables, and a node that was frozen or cut off may not know yet that it leads no more.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Outcome as Answer, Client } from "../failover/client.ts";
import { keyIn } from "../failover/keys.ts";
import type { History, Operation, Outcome, Request } from "./history.ts";
import { outcomeWithoutAnswer } from "./outcomes.ts";

/** Whom to call, and for which cluster. */
export interface CallsOptions {
  readonly ingresses: readonly string[];
  readonly partitionCount: number;
  /** Whole numbers below a bound. */
  random(bound: number): number;
}

/** Longer than most faults last, so that a frozen node answers when it goes on. */
const TIMEOUT_MS = 5_000;
const PAUSE_MS = 40;
/** Calls whose questions are still open; beyond it no new one is made. */
const OPEN_MAX = 100;

const FINISH: Request = { kind: "write", value: 1 };
const READ: Request = { kind: "read" };

/** Makes calls from `start` to `finish`. */
export class Calls {
  readonly #options: CallsOptions;
  readonly #histories: History[] = [];
  readonly #open = new Set<Promise<void>>();
  #running: Promise<void> | undefined;
  #isStopping = false;

  constructor(options: CallsOptions) {
    this.#options = options;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Resolves with one history per call when all questions are answered. */
  async finish(): Promise<readonly History[]> {
    this.#isStopping = true;
    await this.#running;
    await Promise.all(this.#open);
    return this.#histories;
  }

  async #run(): Promise<void> {
    for (let index = 0; !this.#isStopping; index++) {
      if (this.#open.size < OPEN_MAX) {
        const call = this.#follow(index).finally(() => this.#open.delete(call));
        this.#open.add(call);
      }
      await sleep(PAUSE_MS);
    }
  }

  /** One call through one node, then questions through all of them at once. */
  async #follow(index: number): Promise<void> {
    const { ingresses, partitionCount, random } = this.#options;
    const key = keyIn(index % partitionCount, partitionCount, `call-${index}`);
    const operations: Operation[] = [];
    const perform = async (client: number, request: Request): Promise<void> => {
      const startMs = performance.now();
      const outcome = await ask(ingresses[client] ?? "", key, request);
      operations.push({ client, key, request, startMs, endMs: performance.now(), outcome });
    };
    await perform(random(ingresses.length), FINISH);
    await Promise.all(ingresses.map((_, client) => perform(client, READ)));
    this.#histories.push({ key, kind: "call", operations });
  }
}

/** Each key is called once, under an idempotency key that does not change. */
async function ask(ingress: string, key: string, request: Request): Promise<Outcome> {
  const client = new Client();
  const answer = await client.call(
    request.kind === "read"
      ? {
          ingress,
          path: `/restate/invocation/Cell/${key}/add/once/output`,
          method: "GET",
          timeoutMs: TIMEOUT_MS,
        }
      : { ingress, path: `/Cell/${key}/add`, idempotencyKey: "once", timeoutMs: TIMEOUT_MS },
  );
  client.close();
  return outcomeOf(answer, request);
}

/** Statuses of an invocation that is not known, or has no result yet. */
const WITHOUT_RESULT: readonly number[] = [404, 470];

function outcomeOf(answer: Answer, { kind }: Request): Outcome {
  if (answer.kind !== "answered") return outcomeWithoutAnswer(answer);
  if (answer.status === 200) return { kind: "ok", value: 1 };
  if (kind === "read" && WITHOUT_RESULT.includes(answer.status)) return { kind: "ok", value: 0 };
  return { kind: "unknown", reason: `status ${answer.status}` };
}
