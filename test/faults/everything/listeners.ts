/** The systems that hear from Stet: a receiver of webhooks, and readers of the change feed. */
import { randomBytes } from "node:crypto";
import { Webhook } from "standardwebhooks";
import type { Received, Receiver } from "#fixtures/webhooks";
import type { Ledger } from "./ledger.ts";
import type { NodesClient } from "./nodes-client.ts";

/** What has reached the receiver about a transfer. */
export interface Arrival {
  /** The type of an event, or `step` for the report of a step. */
  readonly type: string;
  /** Of the transfer. */
  readonly name: string;
  readonly id: string | undefined;
  readonly atMs: number;
  /** The path and the header of a webhook, or the header of a deployment. */
  readonly settings: string;
}

const EVENT_TYPES = ["taken", "invocation.completed"];

export class Webhooks {
  readonly receiver: Receiver;
  readonly arrivals: Arrival[] = [];
  readonly #secrets: { readonly secret: string; withdrawnMs: number }[] = [];
  readonly #ledger: Ledger;

  constructor(receiver: Receiver, ledger: Ledger) {
    this.receiver = receiver;
    this.#ledger = ledger;
    for (const path of ["steps", "before", "after"]) {
      receiver.answers.set(path, (response, request) => {
        this.#receive(request);
        response.writeHead(204).end();
      });
    }
  }

  /** Lets a command set a new secret. Later attempts must not use the one before it. */
  async changeSecret(set: (secret: string) => Promise<unknown>): Promise<void> {
    const secret = `whsec_${randomBytes(32).toString("base64")}`;
    const previous = this.#secrets.at(-1);
    this.#secrets.push({ secret, withdrawnMs: Infinity });
    await set(secret);
    if (previous !== undefined) previous.withdrawnMs = Date.now();
  }

  /** Events and steps that have not arrived. */
  missing(): readonly string[] {
    const seen = new Set(this.arrivals.map(({ type, name }) => `${type} ${name}`));
    const expected = [...this.#ledger.transfers.keys()].flatMap((name) =>
      [...EVENT_TYPES, "step"].map((type) => `${type} ${name}`),
    );
    return expected.filter((each) => !seen.has(each));
  }

  checkEnd(): void {
    const ledger = this.#ledger;
    ledger.same("each transfer has sent its events", this.missing(), []);
    const events = this.arrivals.filter(({ id }) => id !== undefined);
    for (const [what, arrivals] of Map.groupBy(events, ({ type, name }) => `${type} ${name}`)) {
      if (ledger.transfers.get(arrivals[0]?.name ?? "")?.mayGetNewIds) continue;
      ledger.same(
        "an event always has the same id",
        new Set(arrivals.map(({ id }) => id)).size,
        1,
        what,
      );
    }
    for (const [id, arrivals] of Map.groupBy(events, ({ id }) => id)) {
      const count = new Set(arrivals.map(({ type, name }) => `${type} ${name}`)).size;
      ledger.same("two events never share an id", count, 1, id);
    }
  }

  #receive({ path, headers, body }: Received): void {
    const { type = "step", name: reported, data, release } = JSON.parse(body);
    const name = reported ?? data.result;
    const [id, atMs] = [headers["webhook-id"], Date.now()];
    const settings = release ?? `${path} ${headers["x-release"]}`;
    this.arrivals.push({ type, name, id, atMs, settings });
    const entry = this.#ledger.transfers.get(name);
    if (entry !== undefined) entry.acknowledgedMs ??= atMs;
    const isDue = atMs >= (entry?.askedMs ?? Infinity) + (entry?.transfer?.waitMs ?? 0);
    if (id === undefined) this.#ledger.check("no timer fires early", isDue, () => name);
    else this.#verify(body, headers);
  }

  #verify(body: string, headers: Received["headers"]): void {
    const signers = this.#secrets.filter(({ secret }) => {
      try {
        return new Webhook(secret).verify(body, headers) !== undefined;
      } catch {
        return false;
      }
    });
    const sentMs = Number(headers["webhook-timestamp"]) * 1_000;
    const isValid = signers.length > 0 && signers.every(({ withdrawnMs }) => sentMs <= withdrawnMs);
    this.#ledger.check(
      "webhooks are signed, and never with a withdrawn secret",
      isValid,
      () => body,
    );
  }
}

/** Keeps a copy of the balances, as "Keep a copy of the state" in docs/change-feed.md says. */
export class FeedReader {
  /** Of all changes that it has read. */
  readonly ids = new Set<string>();
  balances = new Map<string, number>();
  #cursor = "oldest";
  /** The last one of each partition; unknown after a new load. */
  #numbers = new Map<number, number>();
  #isFromStart = true;
  readonly #ask: (path: string) => ReturnType<NodesClient["ask"]>;
  readonly #ledger: Ledger;

  constructor(ask: (path: string) => ReturnType<NodesClient["ask"]>, ledger: Ledger) {
    this.#ask = ask;
    this.#ledger = ledger;
  }

  /** Reads all that there is; returns the refusal if there is one. */
  async catchUp(): Promise<string | undefined> {
    for (let isCurrent = false; !isCurrent;) {
      const { status, text } = await this.#ask(`stet/change-feed/changes?cursor=${this.#cursor}`);
      if (status !== 200) return `${status} ${text}`;
      const lines = text
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line));
      ({ cursor: this.#cursor, is_current: isCurrent } = lines.pop());
      for (const change of lines) this.#apply(change);
    }
    return undefined;
  }

  load(cursor: string, balances: ReadonlyMap<string, number>): void {
    this.#cursor = cursor;
    this.balances = new Map(balances);
    this.#numbers = new Map();
    this.#isFromStart = false;
  }

  #apply({ id, partition, number, type, key, value }: Change): void {
    const last = this.#numbers.get(partition) ?? (this.#isFromStart ? 0 : number - 1);
    this.#ledger.same("the feed has no gap", number, last + 1, `partition ${partition}`);
    this.#ledger.check("no id of the feed comes twice", !this.ids.has(id), () => id);
    this.#numbers.set(partition, number);
    this.ids.add(id);
    if (type === "set") this.balances.set(key, value);
  }
}

interface Change {
  readonly id: string;
  readonly partition: number;
  readonly number: number;
  readonly type: string;
  readonly key: string;
  readonly value: number;
}
