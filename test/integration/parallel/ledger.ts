/** The world outside one call: it answers actions and approvals, cancels, and writes all down. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "#fixtures/node-process";
import type { Entry, History } from "./judge.ts";
import type { Answer, Event } from "./messages.ts";
import { isOperation, type Part, type Program, partsOf } from "./program.ts";

export interface LedgerOptions {
  readonly node: NodeProcess;
  readonly program: Program;
  readonly isOldOrder: boolean;
  /** True if results reach a handler while its actions run, so that the ledger can hold those. */
  readonly canHold: boolean;
  /** Gets the call when it runs the action that lasts until its process is killed. */
  readonly onKillPoint?: (() => boolean) | undefined;
}

type Action = Extract<Event, { type: "action" }>;

interface Hold {
  readonly attempt: string;
  readonly until: number;
  release(): void;
}

export class Ledger implements History {
  readonly program: Program;
  readonly isOldOrder: boolean;
  readonly entries: Entry[] = [];
  invocation: string | undefined;
  readonly #options: LedgerOptions;
  readonly #parts: Map<number, Part>;
  readonly #begun = new Set<number>();
  readonly #ended = new Set<number>();
  readonly #failed = new Set<number>();
  readonly #resolved = new Set<string>();
  readonly #holds = new Set<Hold>();
  /** These attempts wait for their running actions before they end, so nothing is held in them. */
  readonly #ending = new Set<string>();
  readonly #tasks: Promise<unknown>[] = [];
  #actions = 0;
  #kills = 0;

  constructor(options: LedgerOptions) {
    this.#options = options;
    this.program = options.program;
    this.isOldOrder = options.isOldOrder;
    this.#parts = new Map(partsOf(this.program.root).map((part) => [part.id, part]));
  }

  /** The ids of the parts for whose end actions are held. */
  get heldFor(): number[] {
    return [...this.#holds].map(({ until }) => until);
  }

  take(event: Event, attempt: string, answer: (answer: Answer) => void): void {
    this.entries.push({ ...event, attempt });
    if (event.type === "attempt") {
      this.invocation = event.invocation;
      return;
    }
    const part = this.#parts.get(event.id) as Part;
    if (event.type === "begin") this.#onBegin(part);
    else if (event.type === "action") this.#tasks.push(this.#act(part, event, attempt, answer));
    else if (event.type === "awakeable") {
      const url = `${this.#options.node.ingress}/restate/awakeables/${event.awakeable}`;
      if (part.fails) this.#resolve(part, `${url}/reject`, `failure ${part.id}`);
      else this.#resolve(part, `${url}/resolve`, `"value ${part.id}"`);
    } else {
      if (event.type === "end") this.#ended.add(part.id);
      if (part === this.program.root) this.#ending.add(attempt);
      this.#release(part.id);
    }
  }

  noteKill(): void {
    this.#kills++;
    this.entries.push({ type: "kill" });
    for (const { attempt } of this.#holds) this.#ending.add(attempt);
    this.#release();
  }

  /** Resolves when the ledger has no timer or request left. */
  async close(): Promise<void> {
    for (const { attempt } of this.#holds) this.#ending.add(attempt);
    this.#release();
    await Promise.all(this.#tasks);
  }

  #onBegin(part: Part): void {
    if (!isOperation(part) || this.#begun.has(part.id)) return;
    this.#begun.add(part.id);
    if (!this.program.cancelAt.includes(this.#begun.size)) return;
    this.entries.push({ type: "cancel" });
    const url = `${this.#options.node.admin}/invocations/${this.invocation}/cancel`;
    this.#tasks.push(this.#request(url, { method: "PATCH" }));
  }

  async #act(part: Part, action: Action, attempt: string, answer: (answer: Answer) => void) {
    const { id, amount = 0, heldFor, fails, maxAttempts } = part;
    const kills = this.#kills;
    if (action.link !== undefined) this.#resolve(part, action.link);
    if (++this.#actions === this.program.killAt && this.#options.onKillPoint?.()) return;
    if (heldFor !== undefined && this.#options.canHold && !this.#ended.has(heldFor)) {
      await new Promise<void>((release) => {
        this.#holds.add({ attempt, until: heldFor, release });
        this.#release();
      });
    }
    if (amount > 0) await sleep(amount);
    if (kills !== this.#kills) return;
    let result: Answer["result"] = fails === "terminally" ? "terminal error" : "value";
    if (fails === "once" && !this.#failed.has(id)) {
      this.#failed.add(id);
      result = "ordinary error";
      if (maxAttempts === undefined) this.#ending.add(attempt);
    }
    this.entries.push({ type: "answer", id, result });
    answer({ ticket: action.ticket, result });
    this.#release();
  }

  #release(ended?: number): void {
    for (const hold of this.#holds) {
      if (hold.until !== ended && !this.#ending.has(hold.attempt)) continue;
      this.#holds.delete(hold);
      hold.release();
    }
  }

  /** Answers an awakeable or a link once, however many attempts report it. */
  #resolve({ amount }: Part, url: string, body?: string): void {
    if (this.#resolved.has(url)) return;
    this.#resolved.add(url);
    const request = { method: "POST", ...(body && { body }) };
    this.#tasks.push(sleep(amount).then(() => this.#request(url, request)));
  }

  /** A refusal is right after the call's end. Before that, the call hangs, and the note says why. */
  async #request(url: string, request: RequestInit): Promise<void> {
    const response = await fetch(url, request);
    const text = `${response.status} from ${url.slice(0, 60)}: ${await response.text()}`;
    if (!response.ok) this.entries.push({ type: "note", text });
  }
}
