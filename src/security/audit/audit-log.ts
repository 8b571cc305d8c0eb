import type { ScheduledCall } from "#base/clock";
import { findErrorDefinition } from "#core/errors/index";
import type { Refusal } from "#security/auth/authorizer";
import { AuditQueue, type AuditQueueOptions } from "./audit-queue.ts";
import { type AuditEvent, type AuditOutcome, eventText, outcomeText } from "./entry.ts";
import { type PrintedFacts, TEXT_LENGTH_MAX } from "./facts.ts";
import { RefusalBudget } from "./refusal-budget.ts";
import { Repeats } from "./repeats.ts";

export interface AuditLogOptions extends AuditQueueOptions {
  /** False: nothing is recorded, and requests wait for nothing. */
  isOn(): boolean;
  /** Whether the partition, if it is led here, has something to do without new entries. */
  needsCare(keepFromMs: number): boolean;
}

/** What is known of a request when it has ended. */
export interface AuditEnd extends PrintedFacts {
  /** Who has signed in or out. That gives an entry to a request that anyone may send. */
  readonly identity?: AuditEvent["identity"];
  /** Code of the error that it was answered with. */
  readonly error?: string | undefined;
}

/** What ended, with how it ended. */
type Ended = AuditEvent & AuditOutcome & { readonly timeMs: number };

/** Statuses of errors that say that somebody may not do something. */
const REFUSED: ReadonlySet<number | undefined> = new Set([401, 403]);
const REFUSALS_MS = 1_000;
/** Pages and programs read the same again and again. */
const READS_MS = 60_000;
const CARE_MS = 60 * 60_000;
/** Calls may wait for days, and the partition keeps a list of all that has begun. */
const CALL_MS_MAX = 60_000;

/** Records in the replicated log who has asked this node for what, and how it ended. */
export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #queue: AuditQueue;
  readonly #reads: Repeats<Ended>;
  readonly #refusals: Repeats<Ended>;
  /** Refusals beyond the budget, by port. */
  readonly #others: Repeats<Ended>;
  readonly #budget: RefusalBudget;
  #begunCount = 0;
  #care: ScheduledCall | undefined;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#queue = new AuditQueue(options);
    this.#budget = new RefusalBudget(options.clock);
    const { scheduler } = options;
    const tell = (ended: Ended, count: number) => this.#add({ ...ended, count });
    this.#reads = new Repeats(scheduler, { windowMs: READS_MS, tell });
    this.#others = new Repeats(scheduler, { windowMs: READS_MS, tell });
    this.#refusals = new Repeats(scheduler, {
      windowMs: REFUSALS_MS,
      tell: (refused, count) => this.#addRefusal(refused, count),
    });
    // The partition learns that changes of an earlier run of this node will not end.
    if (this.isOn) this.#queue.sendEmpty();
    this.#careForLog();
  }

  get isOn(): boolean {
    return this.#options.isOn();
  }

  /**
   * Carries out a request that was let in. A change begins when the log knows of it. It is answered
   * when the log has its entry, and so is an access to payloads. A call that takes long gets its
   * entry before, with the result `unknown`.
   *
   * @param describe tells what is known of the request at its end
   */
  async record<T>(
    event: AuditEvent,
    work: () => T | Promise<T>,
    describe: (outcome: { readonly value: T } | { readonly error: unknown }) => AuditEnd,
  ): Promise<T> {
    const isChange = event.operation.access === "change";
    if (!this.isOn && !isChange) return work();
    const timeMs = this.#options.clock.nowMs();
    const begunId = isChange && this.isOn ? await this.#begin(event, timeMs) : undefined;
    let isTold = false;
    const isCall = begunId !== undefined && event.operation.port === "ingress";
    const telling = isCall
      ? this.#options.scheduler.after(CALL_MS_MAX, () => {
          isTold = true;
          void this.#add({ ...event, timeMs, result: "unknown" }, begunId);
        })
      : undefined;
    const end = async (outcome: Parameters<typeof describe>[0]): Promise<void> => {
      telling?.cancel();
      if (!isTold) await this.#end({ ...event, timeMs }, describe(outcome), begunId);
    };
    let value: T;
    try {
      value = await work();
    } catch (error) {
      await end({ error });
      throw error;
    }
    await end({ value });
    return value;
  }

  /** Notes a request that the authorizer has not let in. Its answer does not wait for that. */
  refuse({ operation, credentials, identity, code: error }: Refusal): void {
    if (!this.isOn) return;
    const { connection, requestId } = credentials;
    const target = credentials.target?.slice(0, TEXT_LENGTH_MAX);
    const event = { operation, identity, address: connection.remoteAddress, target, requestId };
    const timeMs = this.#options.clock.nowMs();
    const refused = { ...event, result: "refused", error, timeMs } as const;
    void this.#refusals.add(kindOf(refused), refused);
  }

  /** Writes what is left, if that is possible in time. */
  async close(): Promise<void> {
    this.#care?.cancel();
    for (const repeats of [this.#refusals, this.#reads, this.#others]) repeats.flush();
    await this.#queue.close();
  }

  async #begin(event: AuditEvent, timeMs: number): Promise<number> {
    const id = ++this.#begunCount;
    await this.#queue.add({ begun: { id, text: eventText(event, timeMs, this.#options.nodeId) } });
    return id;
  }

  async #end(
    event: AuditEvent & { readonly timeMs: number },
    { target = event.target, details, identity, error }: AuditEnd,
    begunId: number | undefined,
  ): Promise<void> {
    const isRefused = error !== undefined && REFUSED.has(findErrorDefinition(error)?.status);
    const result = error === undefined ? "done" : isRefused ? "refused" : "failed";
    const ended = {
      ...event,
      identity: identity ?? event.identity,
      target,
      details: details === undefined ? event.details : { ...event.details, ...details },
      result,
      error,
    } as const;
    const { access } = event.operation;
    if (access === "change") {
      // The first token turns the log on, and is in it.
      if (begunId !== undefined || this.isOn) await this.#add(ended, begunId);
    } else if (isRefused) void this.#refusals.add(kindOf(ended), ended);
    else if (access === "read-payloads" || identity !== undefined) {
      await this.#reads.add(kindOf(ended), ended);
    }
  }

  #addRefusal(refused: Ended, count: number): Promise<void> {
    if (this.#budget.take()) return this.#add({ ...refused, count });
    const { operation, result, timeMs } = refused;
    const { port, access } = operation;
    const nobody = { identity: undefined, address: undefined, target: undefined };
    const other = { ...nobody, operation: { port, access, name: "others" }, result, timeMs };
    return this.#others.add(port, other, count);
  }

  #add(ended: Ended, begunId?: number): Promise<void> {
    const text = `${eventText(ended, ended.timeMs, this.#options.nodeId)},${outcomeText(ended)}`;
    return this.#queue.add({ entry: { begunId, text } });
  }

  /** Old entries are removed with new ones; without any, somebody has to look. */
  #careForLog(): void {
    const { scheduler, clock, retentionMs, needsCare } = this.#options;
    this.#care = scheduler.after(CARE_MS, () => {
      if (needsCare(clock.nowMs() - retentionMs)) this.#queue.sendEmpty();
      this.#careForLog();
    });
  }
}

function kindOf({ identity, operation, address, target, details, result, error }: Ended): string {
  const who = [identity?.name, identity?.proof, address];
  return JSON.stringify([...who, operation.port, operation.name, target, details, result, error]);
}
