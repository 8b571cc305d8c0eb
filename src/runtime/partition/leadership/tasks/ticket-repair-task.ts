import type { ScheduledCall } from "#base/clock";
import { failureOf, type InvocationId } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { coordinatorIdOf, type HeldTicket } from "#core/state-machine/flow-control/tickets";
import { LIMIT_CLAIMS_LAYOUT, LIMIT_TICKET_LAYOUT } from "#runtime/partition-store/rows/limit-rows";
import type { RowLayout } from "#runtime/partition-store/tables/row-layout";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

const FIRST_ROUND_MS = 5_000;
/**
 * Pause between two rounds of resending limit tickets. The rounds never stop, because a leader
 * cannot tell when another partition is rolled back.
 */
const ROUND_PAUSE_MS = 60_000;
const PAGE_PAUSE_MS = 1_000;
/**
 * The most rows that one page of the resend scan covers. A row with several tickets counts once per
 * ticket.
 */
const PAGE_SIZE = 256;

/** A round's position in one table. */
interface Cursor<Name> {
  after: Name | undefined;
  isAtEnd: boolean;
}

/**
 * Slowly resends the tickets (requests of calls to limits) that this partition shares with other
 * partitions, in case a rollback lost them; see `flow-control/repair.ts`. A ticket cannot get lost
 * if the limit's coordinator and the invocation are in the same partition. The same scan frees the
 * slots of calls whose encryption key was destroyed.
 */
export class TicketRepairTask implements LeaderTask {
  readonly #context: LeaderTaskContext;
  #claims: Cursor<InvocationId> = { after: undefined, isAtEnd: false };
  #tickets: Cursor<string> = { after: undefined, isAtEnd: false };
  #timer: ScheduledCall | undefined;
  #isClosed = false;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  start(): void {
    if (this.#context.paused()?.released.size !== 0) this.#continueIn(FIRST_ROUND_MS);
  }

  onResume(): void {
    if (this.#timer === undefined) this.start();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #continueIn(delayMs: number): void {
    if (this.#isClosed) return;
    const { services, onError } = this.#context;
    this.#timer = services.scheduler.after(delayMs, () => {
      this.#repeatPage().then((pauseMs) => this.#continueIn(pauseMs), onError);
    });
  }

  /** Resends one page of tickets. Resolves with the delay before the next page. */
  async #repeatPage(): Promise<number> {
    const { store, apply } = this.#context;
    const [claims, tickets] = [{ ...this.#claims }, { ...this.#tickets }];
    const holders: InvocationId[] = [];
    const claimants = await this.#readPage(LIMIT_CLAIMS_LAYOUT, claims, (row, id) => {
      if (row.tickets.some(outlastsAttempt)) holders.push(id);
      return row.tickets.some(({ ticket }) => !store.isLocal(coordinatorIdOf(ticket.path)))
        ? row.tickets.length
        : 0;
    });
    await this.#failDestroyed(holders);
    const granted = await this.#readPage(
      LIMIT_TICKET_LAYOUT,
      tickets,
      ({ place: queuePosition, ticket }) =>
        queuePosition === undefined && !store.isLocal(ticket.invocationId) ? 1 : 0,
    );
    const command = { kind: "wake-limits", idle: [], claimants, granted } as const;
    // Wait while the outbox is backed up: resent tickets would only pile up in it.
    const isDone =
      claimants.length + granted.length === 0 || (!this.#isBehind() && (await apply(command)));
    if (!isDone) return PAGE_PAUSE_MS;
    const isOver = claims.isAtEnd && tickets.isAtEnd;
    this.#claims = isOver ? { after: undefined, isAtEnd: false } : claims;
    this.#tickets = isOver ? { after: undefined, isAtEnd: false } : tickets;
    if (isOver) this.#context.services.scans.noteRound("ticket-repair");
    return isOver ? ROUND_PAUSE_MS : PAGE_PAUSE_MS;
  }

  /**
   * No answer can reach a waiting call whose key is destroyed, so it would keep its slots forever.
   * It fails without an attempt, which a paused queue would hold back. If the log refuses a record,
   * the next round tries again.
   */
  async #failDestroyed(holders: readonly InvocationId[]): Promise<void> {
    const { services, propose } = this.#context;
    const encryption = services.encryption?.();
    if (encryption === undefined || !formatAllows(services.format(), "direct-failures")) return;
    for (const invocationId of holders) {
      if (this.#isClosed) return;
      const status = await this.#pacedTables().invocation(invocationId);
      const problem = status && encryption.problemOf(status.metadata.target.scope);
      if (problem === undefined || this.#isClosed) continue;
      const failure = failureOf(problem.status, problem.message);
      propose({ kind: "kill-invocation", invocationId, requestId: undefined, failure });
    }
  }

  #pacedTables() {
    const { services, partitionId } = this.#context;
    return services.tables(partitionId).paced(services.scans.paceOf("ticket-repair"));
  }

  #isBehind(): boolean {
    return this.#context.outboxWaiting() > 16 * PAGE_SIZE;
  }

  /**
   * Returns the names of the next rows that have tickets to resend, and moves the cursor past them.
   */
  async #readPage<Name, Row>(
    layout: RowLayout<Name, Row>,
    cursor: Cursor<Name>,
    countTickets: (row: Row, name: Name) => number,
  ): Promise<readonly Name[]> {
    const names: Name[] = [];
    if (cursor.isAtEnd) return names;
    let size = 0;
    for await (const [name, row] of this.#pacedTables().scan(layout, cursor.after)) {
      const count = countTickets(row, name);
      if (count > 0) names.push(name);
      cursor.after = name;
      size += Math.max(1, count);
      if (size >= PAGE_SIZE) return names;
    }
    cursor.isAtEnd = true;
    return names;
  }
}

function outlastsAttempt({ state, purpose }: HeldTicket): boolean {
  return state !== "asked" && (purpose === "permit" || purpose === "kept");
}
