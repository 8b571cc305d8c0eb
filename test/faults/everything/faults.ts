/** What happens to the cluster and the systems around it. Each fault ends with its repair. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { BackupList } from "#core/api-types/backups";
import type { SubscriptionStatus } from "#core/api-types/subscriptions";
import { until } from "../harness.ts";
import type { Campaign } from "./campaign.ts";
import type { Machine } from "./machines.ts";

const OUTAGE_MS = 3_000;

/** A revoked token or a destroyed key. */
export interface Withdrawal {
  /** The command that withdraws it. */
  readonly line: string;
  /** Checks that no machine accepts it. */
  check(name: string): Promise<void>;
}

export const FAULTS = {
  async kill({ parts: { machines } }, victim, whenWorking) {
    await machines.stop(victim, "SIGKILL");
    await whenWorking();
    await machines.start(victim);
  },

  /** It wakes up as a leader, consumer and reader that does not know that it was replaced. */
  async freeze({ parts: { machines } }, victim, whenWorking) {
    machines.freeze(victim, "SIGSTOP");
    await Promise.all([whenWorking(), sleep(2 * OUTAGE_MS)]);
    machines.freeze(victim, "SIGCONT");
  },

  async disk({ parts: { machines } }, victim) {
    await machines.loseDisk(victim);
    await machines.stet(`access revoke ${victim.server.name} --certificate`);
    await machines.rejoin(victim);
  },

  async threads({ parts: { machines, random } }, victim) {
    await machines.stop(victim, "SIGTERM");
    victim.threads = random.pick([1, 2, 3].filter((count) => count !== victim.threads));
    await machines.start(victim);
  },

  deployment: ({ parts }) => parts.deployment.restart(),

  /** A token is revoked and a key destroyed meanwhile. */
  async store(campaign) {
    const { machines, ledger, moto } = campaign.parts;
    const withdrawals = [await newToken(campaign), await newScope(campaign)];
    moto?.signal("SIGSTOP");
    const attempts = await Promise.all(withdrawals.map(({ line }) => machines.attempt(line)));
    const hasReceipt = existsSync(join(machines.folder, "receipt.json"));
    for (const { code, output } of attempts) {
      const isPending = code !== 0 && output.includes("BACKUP_PENDING") && !hasReceipt;
      ledger.check("no success before the backups have followed", isPending, () => output);
    }
    for (const each of withdrawals) await each.check("what is withdrawn is refused at once");
    moto?.signal("SIGCONT");
    const codes = [];
    for (const { line } of withdrawals) {
      let last = attempts[0];
      await until(async () => {
        last = await machines.attempt(line);
        return last.output.includes("BACKUP_PENDING") && last.output;
      });
      codes.push(last?.code);
    }
    ledger.same("a repeat finds no token, and writes the receipt", codes, [4, 0]);
    rmSync(join(machines.folder, "receipt.json"));
  },

  async broker({ parts: { kafka } }) {
    await kafka?.alone(async () => {
      await kafka.broker.kill();
      await kafka.broker.start();
    });
  },

  /** A group without offsets. */
  async group(campaign) {
    const { machines, kafka } = campaign.parts;
    await machines.stet(`subscriptions change ${kafka?.id} group.id=${campaign.newName("group")}`);
  },

  async database({ parts: { outbox } }) {
    await outbox?.alone(async () => {
      await outbox.postgres.crash();
      await sleep(OUTAGE_MS);
      await outbox.postgres.run();
    });
  },

  secret: (campaign) => campaign.changeSecret("rotate-secret books --overlap 0s"),

  /** "New master key" in docs/encryption.md. */
  async "master-key"({ parts: { machines } }) {
    const list = () => machines.json<{ masterKey: string; pending: string[] }>("keys list");
    const before = await list();
    machines.addMasterKey();
    for (const machine of machines.all) {
      await machines.stop(machine, "SIGTERM");
      await machines.start(machine);
      await machines.whenHealthy(/A master key is set, but not used yet/);
    }
    await until(async () => {
      const keys = await list();
      return (
        (keys.masterKey === before.masterKey || keys.pending.length > 0) && JSON.stringify(keys)
      );
    });
    machines.removePreviousMasterKey();
  },

  /** "A drill in five commands" in docs/backups.md: the newest backup, or any moment. */
  async drill(campaign) {
    const { machines, ledger, random, kafka } = campaign.parts;
    const { backups, windows } = (await campaign.backups())[0] as BackupList;
    // The bank was registered before the first order.
    const fromMs = ledger.entries.get("http-0")?.[0]?.acknowledgedMs ?? 0;
    const untilMs = Date.parse(windows.at(-1)?.until ?? "");
    const at = new Date(random.between(Math.min(fromMs + 2_000, untilMs), untilMs)).toISOString();
    const newest = backups.findLast(({ time }) => Date.parse(time) > fromMs);
    const wish = newest !== undefined && random.chance(0.5) ? newest.name : `--at ${at}`;
    const copy = machines.begin(
      `backup restore ${wish} --paused --json -c ${machines.configuration}`,
    );
    try {
      await copy.whenSaid('"isPaused"');
      const { admin, time, folder } = JSON.parse(copy.results);
      if (kafka) await machines.stet(`subscriptions pause ${kafka.id} --admin ${admin}`);
      await machines.stet(`cluster release Account Bank Teller --admin ${admin}`);
      ledger.checkMoment(await campaign.books("--admin", admin), Date.parse(time));
      await copy.end();
      rmSync(folder, { recursive: true });
    } finally {
      await copy.end("SIGKILL");
    }
    const kept = (await campaign.backups())[0]?.backups.slice(0, backups.length);
    ledger.same("a drill leaves the backups of production alone", kept, backups);
  },
} satisfies Record<
  string,
  (campaign: Campaign, victim: Machine, whenWorking: () => Promise<void>) => Promise<void>
>;

export type FaultName = keyof typeof FAULTS;

/** Any machine, or more often the one that reads the outbox. */
export async function chooseVictim({ parts }: Campaign, readerChance: number): Promise<Machine> {
  const { machines, outbox, random } = parts;
  const [any, isReader] = [random.pick(machines.all), random.chance(readerChance)];
  if (outbox === undefined || !isReader) return any;
  const { streams } = await machines.json<SubscriptionStatus>(
    `subscriptions describe ${outbox.id}`,
  );
  const { nodes } = await machines.json<{ nodes: Record<string, unknown>[] }>("cluster status");
  const node = nodes.find(({ nodeId }) => nodeId === streams[0]?.node);
  const name = node?.["machine"] ?? node?.["nodeName"];
  return machines.all.find(({ server }) => server.name === name) ?? any;
}

/** Creates a token, and sees it work. */
export async function newToken(campaign: Campaign): Promise<Withdrawal> {
  const name = campaign.newName("token");
  const token = await campaign.parts.machines.stet(`access create ${name} --role caller`);
  const line = `access revoke ${name}`;
  return await withdrawal(campaign, line, () => campaign.quote("public", token.trim()), /^401 /);
}

/** Stores data in a new scope, and reads it. */
export function newScope(campaign: Campaign): Promise<Withdrawal> {
  const scope = campaign.newName("tenant");
  const line = `keys destroy ${scope} --receipt receipt.json`;
  return withdrawal(campaign, line, () => campaign.quote(scope), /^(?!200).*destroyed/);
}

async function withdrawal(
  { parts: { ledger } }: Campaign,
  line: string,
  use: () => Promise<string[]>,
  refusal: RegExp,
): Promise<Withdrawal> {
  const expect = async (name: string, pattern: RegExp) => {
    for (const answer of await use()) ledger.check(name, pattern.test(answer), () => answer);
  };
  await expect("tokens and scopes work until they are withdrawn", /^200 "confidential/);
  return { line, check: (name) => expect(name, refusal) };
}
