import type { ScheduledCall } from "#base/clock";
import { findErrorDefinition } from "#core/errors/index";
import type { AccessRefusal } from "#security/auth/authorizer";
import { AUDIT_TEXT_LENGTH_MAX, type PrintedAuditFields } from "./audit-fields.ts";
import { AuditQueue, type AuditQueueOptions } from "./audit-queue.ts";
import { type AuditEvent, type AuditOutcome, auditEventJson, auditOutcomeJson } from "./entry.ts";
import { RefusalAuditBudget } from "./refusal-budget.ts";
import { RepeatCoalescer } from "./repeats.ts";

export interface AuditLogOptions extends AuditQueueOptions {
  /** While this returns false, nothing is recorded and requests do not wait for the log. */
  isOn(): boolean;
  /**
   * Whether this node leads the audit partition, and the partition has maintenance to do even
   * without new entries.
   */
  needsMaintenance(keepFromMs: number): boolean;
}

/** The information about a request that is available when it has ended. */
export interface AuditResponseInfo extends PrintedAuditFields {
  /**
   * The identity that this request signed in or out. If it is set, the request is audited even
   * though it needs no authentication.
   */
  readonly identity?: AuditEvent["identity"];
  /** The error code of the response. */
  readonly error?: string | undefined;
}

/** A finished request with its outcome. */
type Ended = AuditEvent & AuditOutcome & { readonly timeMs: number };

/** The HTTP statuses that count as refusals. */
const REFUSED: ReadonlySet<number | undefined> = new Set([401, 403]);
const REFUSALS_MS = 1_000;
/** Identical reads are counted together for this long, since pages and programs poll. */
const READS_MS = 60_000;
const MAINTENANCE_MS = 60 * 60_000;
/**
 * A handler call gets its audit entry after this long at the latest, since calls may wait for days
 * and the audit partition keeps a list of all unfinished requests.
 */
const CALL_MS_MAX = 60_000;

/**
 * Records in the replicated log who sent which request to this node, and how it ended. The ports
 * call `record` for requests that they carry out, and `refuse` for requests that the authorizer
 * refuses.
 */
export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #queue: AuditQueue;
  readonly #reads: RepeatCoalescer<Ended>;
  readonly #refusals: RepeatCoalescer<Ended>;
  /**
   * Counts, by port, the refused requests that exceed the rate limit for individual audit entries.
   */
  readonly #others: RepeatCoalescer<Ended>;
  readonly #budget: RefusalAuditBudget;
  #begunCount = 0;
  #maintenance: ScheduledCall | undefined;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#queue = new AuditQueue(options);
    this.#budget = new RefusalAuditBudget(options.clock);
    const { scheduler } = options;
    const report = (ended: Ended, count: number) => this.#add({ ...ended, count });
    this.#reads = new RepeatCoalescer(scheduler, { windowMs: READS_MS, report });
    this.#others = new RepeatCoalescer(scheduler, { windowMs: READS_MS, report });
    this.#refusals = new RepeatCoalescer(scheduler, {
      windowMs: REFUSALS_MS,
      report: (refused, count) => this.#addRefusal(refused, count),
    });
    // Send an empty batch at startup. It shows the audit partition that this node has restarted, so
    // its unfinished requests from before will never end.
    if (this.isOn) this.#queue.sendEmpty();
    this.#scheduleMaintenance();
  }

  get isOn(): boolean {
    return this.#options.isOn();
  }

  /**
   * Runs an authorized request and records it. A change starts only after the log has noted its
   * beginning. Changes and payload reads return only after their entry is in the log; a repeated
   * read is only counted. If the log is slow, both waits end after a timeout. A long-running call
   * gets its entry early, with the result `unknown`.
   * @param describe returns the information about the request when it ends
   */
  async record<T>(
    event: AuditEvent,
    work: () => T | Promise<T>,
    describe: (outcome: { readonly value: T } | { readonly error: unknown }) => AuditResponseInfo,
  ): Promise<T> {
    const isChange = event.operation.access === "change";
    if (!this.isOn && !isChange) return work();
    const timeMs = this.#options.clock.nowMs();
    const begunId = isChange && this.isOn ? await this.#begin(event, timeMs) : undefined;
    let isRecorded = false;
    const isCall = begunId !== undefined && event.operation.port === "ingress";
    const timeout = isCall
      ? this.#options.scheduler.after(CALL_MS_MAX, () => {
          isRecorded = true;
          void this.#add({ ...event, timeMs, result: "unknown" }, begunId);
        })
      : undefined;
    const end = async (outcome: Parameters<typeof describe>[0]): Promise<void> => {
      timeout?.cancel();
      if (!isRecorded) await this.#end({ ...event, timeMs }, describe(outcome), begunId);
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

  /** Records a request that the authorizer refused. The response does not wait for the entry. */
  refuse({ operation, credentials, identity, code: error }: AccessRefusal): void {
    if (!this.isOn) return;
    const { connection, requestId } = credentials;
    const target = credentials.target?.slice(0, AUDIT_TEXT_LENGTH_MAX);
    const event = { operation, identity, address: connection.remoteAddress, target, requestId };
    const timeMs = this.#options.clock.nowMs();
    const refused = { ...event, result: "refused", error, timeMs } as const;
    void this.#refusals.add(kindOf(refused), refused);
  }

  /** Flushes the remaining entries, with a timeout. */
  async close(): Promise<void> {
    this.#maintenance?.cancel();
    for (const repeats of [this.#refusals, this.#reads, this.#others]) repeats.flush();
    await this.#queue.close();
  }

  async #begin(event: AuditEvent, timeMs: number): Promise<number> {
    const id = ++this.#begunCount;
    await this.#queue.add({
      begun: { id, text: auditEventJson(event, timeMs, this.#options.nodeId) },
    });
    return id;
  }

  async #end(
    event: AuditEvent & { readonly timeMs: number },
    { target = event.target, details, identity, error }: AuditResponseInfo,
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
      // Check `isOn` again: creating the first token turns the log on, and must be recorded.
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
    const text =
      `${auditEventJson(ended, ended.timeMs, this.#options.nodeId)},` +
      `${auditOutcomeJson(ended)}`;
    return this.#queue.add({ entry: { begunId, text } });
  }

  /**
   * Schedules the hourly maintenance. Old entries are deleted when a batch arrives, so an idle log
   * needs an empty batch.
   */
  #scheduleMaintenance(): void {
    const { scheduler, clock, retentionMs, needsMaintenance: needsCare } = this.#options;
    this.#maintenance = scheduler.after(MAINTENANCE_MS, () => {
      if (needsCare(clock.nowMs() - retentionMs)) this.#queue.sendEmpty();
      this.#scheduleMaintenance();
    });
  }
}

function kindOf({ identity, operation, address, target, details, result, error }: Ended): string {
  const who = [identity?.name, identity?.proof, address];
  return JSON.stringify([...who, operation.port, operation.name, target, details, result, error]);
}
