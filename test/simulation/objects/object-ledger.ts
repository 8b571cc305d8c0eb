/** What handlers and the operator know of objects, and so what a list must show. Times are true. */
import type { ListedObject } from "#core/api-types/object-lists";
import type { ListedScopes } from "#runtime/objects/object-lists";
import { type Handler, type SimAttempt, TerminalError } from "../nodes/sim-attempt.ts";
import { type ObjectName, SERVICES } from "./note-cluster.ts";

const NEVER = Number.POSITIVE_INFINITY;

/** The input of `write`. */
export interface Write {
  readonly token: number;
  readonly status: string;
  /** For how long the call keeps the key after it has written. */
  readonly holdMs: number;
  /** What the handler of expiry does at first. The next time, it lets the object go. */
  readonly answer: "agree" | "keep" | "fail";
}

/** One write, and what became of it. */
export interface Version extends Write, ObjectName {
  /** The object's last write is not earlier. */
  writtenFromMs: number;
  /** The write is committed by then. */
  shownFromMs: number;
  /** The call has the key at least until then. */
  heldUntilMs: number;
  /** The first invocation of the handler of expiry that has seen it. */
  firstAsker?: string;
  /** A handler of expiry has agreed. */
  isReleased?: true;
}

/** A duration, and from when until when a partition may follow it. */
interface Setting {
  readonly afterMs: number;
  readonly fromMs: number;
  /** Idleness does not count before. */
  readonly sinceMs: number;
  untilMs: number;
}

/** All pages of a list. */
export interface Listing {
  readonly service: string;
  readonly range: ListedScopes;
  readonly status: string | undefined;
  readonly startMs: number;
  readonly endMs: number;
  readonly objects: readonly ListedObject[];
}

export class ObjectLedger {
  /** Objects that lists had to show, and those that they lacked since they had expired. */
  readonly counts = { shown: 0, expired: 0, kept: 0 };
  readonly handlers: ReadonlyMap<string, Handler>;
  readonly #versions: Version[] = [];
  readonly #latest = new Map<ObjectName, Version>();
  readonly #settings = new Map<string, Setting[]>();

  constructor() {
    this.handlers = new Map<string, Handler>([
      ...SERVICES.map((name) => [`${name}/write`, this.#write] as const),
      ["Draft/expiring", this.#expiring],
    ]);
  }

  /** A client is about to call. Each object has one client. */
  begin(name: ObjectName, write: Omit<Write, "token">): Version {
    const times = { writtenFromMs: NEVER, shownFromMs: NEVER, heldUntilMs: NEVER };
    const version = { ...name, ...write, ...times, token: this.#versions.length };
    this.#versions.push(version);
    this.#latest.set(name, version);
    return version;
  }

  /** The operator is about to set a duration. Call the result when that has succeeded. */
  change(service: string, afterMs: number, nowMs: number): (nowMs: number) => void {
    const earlier = this.#settings.get(service) ?? [];
    const last = earlier.at(-1);
    const sinceMs = last === undefined || last.afterMs === NEVER ? nowMs : last.sinceMs;
    this.#settings.set(service, [...earlier, { afterMs, fromMs: nowMs, sinceMs, untilMs: NEVER }]);
    return (untilMs) => {
      if (last !== undefined) last.untilMs = untilMs;
    };
  }

  /** Throws unless the list is right about each object that nobody has written meanwhile. */
  check(listing: Listing): void {
    const { service, range, status, startMs, endMs, objects } = listing;
    for (const version of this.#latest.values()) {
      if (version.service !== service || version.shownFromMs >= startMs) continue;
      const found = objects
        .filter(({ scope, key }) => key === version.key && scope === (version.scope ?? null))
        .map(({ values }) => `${values["token"]} ${values["status"]}`);
      const isInRange = range === "all-scopes" || range.scope === version.scope;
      const isWanted = isInRange && (status ?? version.status) === version.status;
      if (isWanted && found.length === 0 && this.#mayHaveExpired(version, endMs)) {
        this.counts.expired++;
      } else if (found.join() !== (isWanted ? `${version.token} ${version.status}` : "")) {
        const facts = JSON.stringify([version, listing, this.#settings.get(service)]);
        throw new Error(`A list has [${found.join()}] of an object: ${facts}`);
      } else if (isWanted) this.counts.shown++;
    }
  }

  #mayHaveExpired(version: Version, nowMs: number): boolean {
    if (version.service === "Draft" && version.isReleased !== true) return false;
    return (this.#settings.get(version.service) ?? []).some((setting) => {
      const idleAtMs = Math.max(version.writtenFromMs, setting.sinceMs) + setting.afterMs;
      const firstMs = Math.max(idleAtMs, version.heldUntilMs, setting.fromMs);
      // Nodes round their time down.
      return firstMs - 1 <= Math.min(nowMs, setting.untilMs);
    });
  }

  readonly #write: Handler = async (attempt, token) => {
    const version = this.#versions[token as number] as Version;
    const note = (time: "writtenFromMs" | "shownFromMs" | "heldUntilMs") => {
      version[time] = Math.min(version[time], nowOf(attempt));
    };
    note("writtenFromMs");
    await attempt.set("status", version.status);
    await attempt.set("doc", { token });
    if (version.holdMs > 0) {
      await attempt.run("written", () => null);
      note("shownFromMs");
      await attempt.value(await attempt.sleep(version.holdMs));
    }
    note("heldUntilMs");
  };

  readonly #expiring: Handler = async (attempt) => {
    const doc = (await attempt.get("doc")) as { readonly token: number } | undefined;
    const version = this.#versions[doc?.token ?? -1];
    if (version === undefined) throw new Error("The handler of expiry finds no state");
    if (version.firstAsker === undefined && version.answer === "keep") {
      version.writtenFromMs = nowOf(attempt);
      this.counts.kept++;
    }
    version.firstAsker ??= attempt.invocationId;
    if (version.answer === "agree" || version.firstAsker !== attempt.invocationId) {
      version.isReleased = true;
    } else if (version.answer === "keep") await attempt.set("kept", true);
    else throw new TerminalError(409, "not yet");
  };
}

function nowOf(attempt: SimAttempt): number {
  return attempt.deployment.world.wallMs;
}
