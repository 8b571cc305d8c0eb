/** What keeps the nodes busy, and what must have come of it. */
import { setTimeout as sleep } from "node:timers/promises";
import { NodesClient } from "./nodes-client.ts";

const SMALLEST = 1_000;
/** Just below the largest message that is taken by default. */
const LARGEST = 30_000_000;
const FAR_CHARACTERS = 200_000;
const KEYS = 50;
const CANCELLED_STEP_MS = 2_000;
const WAITING_AT_ONCE = 64;

/** Runs mixed work until it is stopped, and keeps a ledger that the server never sees. */
export class Load {
  readonly #client: NodesClient;
  readonly #ingresses: readonly string[];
  readonly #added = new Map<string, number>();
  readonly #work: Promise<void>[] = [];
  readonly counts = { large: 0, far: 0, additions: 0, cancelled: 0 };
  readonly errors: string[] = [];
  #isOver = false;

  constructor(ingresses: readonly string[]) {
    this.#ingresses = ingresses;
    this.#client = new NodesClient(ingresses);
  }

  get repeats(): ReadonlyMap<string, number> {
    return this.#client.repeats;
  }

  /** Less than two shared cores can carry: on a full machine all that is measured is the queue. */
  start(): void {
    this.#repeat(1, 1_000, () => this.#sendLarge());
    this.#repeat(1, 200, () => this.#callFar());
    this.#repeat(4, 50, () => this.#add());
    this.#repeat(1, 100, () => this.#cancel());
  }

  /** Starts handlers that wait; returns when all of them were accepted. */
  async startWaiting(count: number): Promise<void> {
    await each(count, async (i) => {
      await this.#client.call("Handlers/wait/send", `w${i}`);
    });
  }

  /** Wakes them up. Returns how many have ended with what they were told. */
  async wake(count: number): Promise<number> {
    let ended = 0;
    await each(count, async (i) => {
      const id = await this.#mailOf(`w${i}`);
      await this.#client.call(`restate/awakeables/${id}/resolve`, `told ${i}`);
      if ((await this.#lastWord(`w${i}`)) === `told ${i}`) ended += 1;
    });
    return ended;
  }

  /** Ends the work, and compares every counter with what was added. */
  async finish(): Promise<readonly string[]> {
    this.#isOver = true;
    await Promise.all(this.#work);
    const wrong: string[] = [];
    for (const [key, added] of this.#added) {
      const count = Number(await this.#client.call(`Tally/${key}/add`, 0));
      if (count !== added) wrong.push(`${key} is ${count}, not ${added}`);
    }
    return wrong;
  }

  /** Does something by so many clients, again and again. */
  #repeat(clients: number, pauseMs: number, act: () => Promise<void>): void {
    const work = async (): Promise<void> => {
      while (!this.#isOver) {
        await act().catch((error: Error) => this.errors.push(error.message));
        await sleep(pauseMs);
      }
    };
    for (let i = 0; i < clients; i++) this.#work.push(work());
  }

  async #sendLarge(): Promise<void> {
    const characters = Math.round(SMALLEST * (LARGEST / SMALLEST) ** Math.random());
    const isUpload = Math.random() < 0.5;
    const text = isUpload
      ? await this.#client.call("Handlers/echo", "u".repeat(characters))
      : await this.#client.call("Handlers/answer", characters);
    if (text.length !== characters + '""'.length) {
      throw new Error(`${text.length} characters came back instead of ${characters}`);
    }
    this.counts.large += 1;
  }

  async #callFar(): Promise<void> {
    const text = await this.#client.call("Far/echo", "f".repeat(FAR_CHARACTERS));
    if (text.length !== FAR_CHARACTERS + '""'.length) throw new Error("A far answer was cut");
    this.counts.far += 1;
  }

  async #add(): Promise<void> {
    const key = `k${Math.floor(Math.random() * KEYS)}`;
    await this.#client.call(`Tally/${key}/add`, 1);
    this.#added.set(key, (this.#added.get(key) ?? 0) + 1);
    this.counts.additions += 1;
  }

  /** A client that does not wait for its answer. */
  async #cancel(): Promise<void> {
    const ingress = this.#ingresses[this.counts.cancelled % this.#ingresses.length];
    const signal = AbortSignal.timeout(Math.ceil(Math.random() * 200));
    const body = JSON.stringify(CANCELLED_STEP_MS);
    const headers = { "content-type": "application/json" };
    await fetch(`${ingress}/Handlers/step`, { method: "POST", headers, body, signal }).catch(
      () => undefined,
    );
    this.counts.cancelled += 1;
  }

  /** The awakeable that a waiting handler has named. */
  async #mailOf(name: string): Promise<string> {
    return await this.#until(`Mailbox/${name}/read`);
  }

  /** What a handler that waited has written when it went on. */
  async #lastWord(name: string): Promise<string> {
    return await this.#until(`Mailbox/${name}/told`);
  }

  async #until(path: string): Promise<string> {
    for (;;) {
      const value = JSON.parse(await this.#client.call(path, {})) as string | null;
      if (value !== null) return value;
      await sleep(200);
    }
  }
}

/** Does something `count` times, some at once. */
async function each(count: number, act: (index: number) => Promise<void>): Promise<void> {
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: WAITING_AT_ONCE }, work));
}
