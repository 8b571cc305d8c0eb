/**
 * All machines are lost, and the cluster is restored to an earlier moment. Checks that begin with a
 * feature and a colon are the rows of "What a restore does to each feature" in
 * docs/reference/backups.md.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { SubscriptionStatus } from "#core/api-types/subscriptions";
import { until } from "../harness.ts";
import { type Runs, TICK_SECONDS, withNumber } from "./bank.ts";
import type { Campaign } from "./campaign.ts";
import { FAULTS, newScope, newToken, type Withdrawal } from "./faults.ts";
import type { Books } from "./ledger.ts";
import type { FeedReader } from "./listeners.ts";
import { hasKeys } from "./sources.ts";

const CONTRACT = join(import.meta.dirname, "../../fixtures/contracts/all.binpb");
/** Orders that clients repeat although the restored cluster has them. */
const OVERLAP = 5;
/** The manual promises "the last few seconds"; this is a bound for a machine that stalls. */
const LOSS_MS_MAX = 20_000;

/** By feature: a command before the moment, one after it, and one that shows the result. */
const SETTINGS = {
  "settings of services": [
    "services config patch Prices --abort-timeout 11m",
    "services config patch Prices --abort-timeout 22m",
    "services config view Prices",
  ],
  limits: ["rules set public --concurrency 11", "rules set public --concurrency 22", "rules list"],
  contracts: [`contracts set Prices ${CONTRACT}`, "contracts remove Prices", "contracts list"],
  "saved views": ["views save stuck failing", "views delete stuck", "views list"],
  "rules of events": [
    "events rules set alarms Prices --on failed --to books",
    "events rules delete alarms",
    "events rules list",
  ],
} as const;

export class Disaster {
  readonly #campaign: Campaign;
  /** Has stopped before the moment. */
  readonly earlyReader: FeedReader;
  readonly #withdrawals = new Map<string, Withdrawal>();
  /** What commands have shown before the moment. */
  readonly #shown = new Map<string, string>();
  readonly #auditPlaces: string[] = [];
  #momentMs = 0;
  #releasedMs = 0;

  constructor(campaign: Campaign) {
    this.#campaign = campaign;
    this.earlyReader = campaign.newReader();
  }

  async run(): Promise<void> {
    const campaign = this.#campaign;
    const { machines, ledger, onProgress } = campaign.parts;
    const at = await this.#beforeMoment();
    onProgress(`changes after the moment ${at}`);
    await this.#afterMoment();
    onProgress("all machines are lost");
    const lostMs = Date.now();
    await Promise.all(machines.all.map((machine) => machines.loseDisk(machine)));
    await campaign.stop(false);
    const line = `backup restore --replace --dry-run -c ${machines.configuration}`;
    const lossMs = lostMs - Date.parse((await machines.json<{ time: string }>(line)).time);
    ledger.check(
      "the archive lacks only the last seconds",
      lossMs < LOSS_MS_MAX,
      () => `${lossMs} ms`,
    );
    onProgress(`restore; the archive ends ${lossMs} ms before the loss`);
    const isNewAuthority = await machines.restore(at);
    await machines.whenHealthy(/paused since it was restored|paused: This cluster was restored/);
    await this.#checkPaused(isNewAuthority);
    onProgress("release");
    await this.#release();
    campaign.start();
  }

  /** After the work that followed has ended. */
  async checkEnd(): Promise<void> {
    const { machines, ledger, webhooks } = this.#campaign.parts;
    const since = webhooks.arrivals.filter(({ atMs }) => atMs > this.#releasedMs);
    for (const { id, settings } of since) {
      if (id === undefined)
        ledger.same("deployments: the headers of that time", settings, "before");
      else ledger.same("destinations: the newest address and headers", settings, "after after");
    }
    const again = new Set(since.map(({ type, name }) => `${type} ${name}`));
    for (const { type, name, atMs } of webhooks.arrivals) {
      const { askedMs = 0 } = ledger.transfers.get(name) ?? {};
      if (atMs < this.#momentMs && type === "invocation.completed") {
        ledger.check(
          "invocations: earlier steps do not run again",
          !again.has(`step ${name}`),
          () => name,
        );
      } else if (askedMs > this.#momentMs + 5_000 && atMs < this.#releasedMs) {
        const what =
          type === "step" ? "invocations: later steps run" : "events: later ones are sent";
        ledger.check(`${what} again`, again.has(`${type} ${name}`), () => `${type} ${name}`);
      }
    }
    const ticks = ((await this.#campaign.values<Runs>("Clock")).get("wall") ?? [])
      .flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, i) => first + i))
      .toSorted((left, right) => left - right)
      .reduce<Runs>(withNumber, []);
    const [first = 0, last = 0] = (ticks[0] ?? []).map((tick) => tick * TICK_SECONDS * 1_000);
    const isWhole =
      ticks.length === 1 && first < this.#releasedMs - 10_000 && last > this.#releasedMs;
    ledger.check("schedules: missed times are caught up, each once", isWhole, () => `${ticks}`);
    // As the manual says, the cluster first watches for 30 s whether its source has stopped.
    await until(async () => {
      const { backups } = await machines.json<{ backups: { inherited?: { count: number } } }>(
        "cluster status",
      );
      return !backups.inherited?.count && "the old backups are not inherited";
    });
    const folders = await this.#campaign.backups();
    ledger.same("backups: a new folder, and the old one is inherited", folders.length, 2);
  }

  /** Returns a moment of the archive that has all of this. */
  async #beforeMoment(): Promise<string> {
    const campaign = this.#campaign;
    const { machines } = campaign.parts;
    await machines.stet(
      `schedules create ticks --every ${TICK_SECONDS}s --call Clock/wall/tick --due-member due`,
      ...["--catch-up", "all", "--overlap", "queue-all", "--input", "{}"],
    );
    for (const [before, , show] of Object.values(SETTINGS)) {
      await machines.stet(before);
      this.#shown.set(show, await machines.stet(`${show} --json`));
    }
    this.#withdrawals.set("tokens: revoked ones stay revoked", await newToken(campaign));
    this.#withdrawals.set(
      "encryption keys: destroyed ones stay destroyed",
      await newScope(campaign),
    );
    await machines.stet("access certificate tool");
    await this.#noteAuditPlace();
    await this.earlyReader.catchUp();
    const doneMs = Date.now();
    await until(async () => {
      this.#momentMs = Date.parse((await campaign.backups())[0]?.windows.at(-1)?.until ?? "");
      return !(this.#momentMs > doneMs) && "the archive does not go on";
    });
    return new Date(this.#momentMs).toISOString();
  }

  async #afterMoment(): Promise<void> {
    const campaign = this.#campaign;
    const { machines, webhooks, deployment } = campaign.parts;
    for (const [, after] of Object.values(SETTINGS)) await machines.stet(after);
    await machines.stet("schedules delete ticks");
    await machines.stet(
      `deployments register ${deployment.uri} --force --extra-header x-release=after`,
    );
    const url = webhooks.receiver.urlOf("after");
    await machines.stet(
      `events destinations set books --url ${url} --header x-release:after --timeout 22s`,
    );
    await FAULTS.secret(campaign);
    for (const { line } of this.#withdrawals.values()) await machines.stet(line);
    rmSync(join(machines.folder, "receipt.json"));
    await machines.stet("access revoke tool --certificate");
    await this.#noteAuditPlace();
    // Each teller gets orders that the restore undoes.
    await sleep(Math.max(0, this.#momentMs + 15_000 - Date.now()));
    await campaign.whenWorking();
    // Kafka is read after the restore only if that brings back the earlier password.
    await machines.stet("kafka-clusters patch main --set sasl.password=wrong");
  }

  async #noteAuditPlace(): Promise<void> {
    const { machines } = this.#campaign.parts;
    this.#auditPlaces.push((await machines.json<{ last: string }>("audit verify")).last);
  }

  async #checkPaused(isNewAuthority: boolean): Promise<void> {
    const { machines, ledger } = this.#campaign.parts;
    for (const [feature, [, , show]] of Object.entries(SETTINGS)) {
      ledger.same(
        `${feature}: as at the moment`,
        await machines.stet(`${show} --json`),
        this.#shown.get(show),
      );
    }
    const shows = async (name: string, line: string, pattern: RegExp) => {
      const { output } = await machines.attempt(line);
      ledger.check(name, pattern.test(output), () => output.slice(-1_000));
    };
    await shows(
      "destinations: as at the moment",
      "events destinations list --json",
      /"timeout": "15s"/,
    );
    await shows(
      "revoked certificates: stay revoked",
      "metadata get access/revoked-certificates",
      /"tool"/,
    );
    await shows(
      "audit log: records the restore",
      "audit list --json",
      /"operation":"restore_cluster"/,
    );
    ledger.same("certificates: in no backup", isNewAuthority, true);
    const codes = [];
    for (const place of this.#auditPlaces) {
      codes.push((await machines.attempt(`audit verify --known ${place}`)).code);
    }
    ledger.same("audit log: an earlier place holds, a later one exits with 9", codes, [0, 9]);
  }

  async #release(): Promise<void> {
    const campaign = this.#campaign;
    const { machines, ledger, kafka } = campaign.parts;
    this.#releasedMs = Date.now();
    // Without new records, the bank comes to rest with exactly what the restore has.
    await machines.stet(`subscriptions pause ${kafka?.id}`);
    await machines.stet("cluster release Account Bank Teller");
    const books = await campaign.books();
    ledger.checkMoment(books, this.#momentMs);
    await machines.stet("cluster release");
    await machines.stet(`subscriptions resume ${kafka?.id}`);
    for (const [name, { check }] of this.#withdrawals) await check(name);
    await Promise.all([this.#repeatCalls(books), this.#resumeOutbox(books)]);
    const refusal = await campaign.reader.catchUp();
    const isForeign = /^409 .*a restore has undone/.test(refusal ?? "");
    ledger.check("change feed: a later cursor is refused", isForeign, () => `${refusal}`);
    const { cursor } = await machines.json<{ cursor: string }>("change-feed status");
    campaign.reader.load(cursor, await campaign.values("Account"));
  }

  async #repeatCalls({ taken }: Books): Promise<void> {
    const { http, parts } = this.#campaign;
    const repeats = http.entries.flatMap(([teller, entries]) => {
      const last = taken.get(teller)?.at(-1)?.[1] ?? 0;
      parts.ledger.check("calls after the moment: gone", last < entries.length - 1, () => teller);
      return entries.slice(Math.max(0, last - OVERLAP));
    });
    await http.write(repeats, new AbortController().signal);
  }

  /** The rows that wait are called first; then the application inserts the lost ones again. */
  async #resumeOutbox({ taken }: Books): Promise<void> {
    const { machines, ledger, outbox } = this.#campaign.parts;
    if (outbox === undefined) return;
    const { state } = await machines.json<SubscriptionStatus>(
      `subscriptions describe ${outbox.id}`,
    );
    ledger.same("outboxes: paused", state, "paused");
    const waiting = await outbox.waiting();
    const repeats = outbox.entries.flatMap(([teller, entries]) => {
      const kept = taken.get(teller)?.at(-1)?.[1] ?? 0;
      const deleted = (waiting.get(teller) ?? entries.length + 1) - 1;
      ledger.check("outboxes: rows called after the moment are lost", kept < deleted, () => teller);
      const order = [entries.slice(0, kept), entries.slice(deleted), entries.slice(kept, deleted)];
      ledger.expected.set(
        teller,
        order
          .flat()
          .map(({ number }) => number)
          .reduce<Runs>(withNumber, []),
      );
      if (!hasKeys(teller)) for (const entry of entries.slice(kept)) entry.mayGetNewIds = true;
      return entries.slice(hasKeys(teller) ? Math.max(0, kept - OVERLAP) : kept, deleted);
    });
    await outbox.write(repeats);
    await machines.stet(`subscriptions resume ${outbox.id}`);
  }
}
