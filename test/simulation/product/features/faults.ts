/** Faults of nodes, up to the loss of the cluster. */
import type { BackupStatus } from "#core/api-types/backups";
import type { FaultKind } from "../../nodes/node-faults.ts";
import type { SimServer } from "../../nodes/sim-server.ts";
import { expectSuccess, start, startJob } from "../client.ts";
import type { Feature } from "../feature.ts";
import { countingStarts } from "../handler.ts";
import { type Job, jobOf, underLimit, underModel } from "../job.ts";
import { CREDITS, TRAFFIC_MS } from "../plan.ts";
import { awaitRest } from "../rest.ts";
import { RECOVERY_MS, type Run } from "../run.ts";
import { followLink } from "./connectors.ts";
import { moveLeaders, takeSteps } from "./moves.ts";

/** Under a full rate, the first record after such a gap is the next grant. */
const GRANT_GAP_MS = 150;
const HANDLER_FAULTS: readonly FaultKind[] = ["handlers", "deployment-down"];
const USUAL_FAULTS: readonly FaultKind[] = ["crash", "freeze", ...HANDLER_FAULTS];
const LEADER_FAULTS: readonly FaultKind[] = ["crash", "freeze", "transfer", "partition"];

export const FAULT_FEATURES: readonly Feature[] = [
  {
    name: "replicas",
    oneIn: 24,
    needs: ["faults"],
    configure: () => ({ machines: 3 }),
    prepare: (plan) => plan.addHandler("Moves", "walk"),
    handlers: (run) => ({ "Moves/walk": (attempt) => takeSteps(run, attempt) }),
    probe: moveLeaders,
  },
  {
    // A rate stays full while leaders freeze and thaw, so that each late start is one too many.
    name: "thaws",
    oneIn: 100,
    needs: ["replicas", "faults", "permits"],
    prepare(plan) {
      plan.declare(underLimit("paced", jobOf("")));
      plan.addRule("paced", { rates: ["3/1s"], burst: ["3"] });
    },
    handlers: (run) => ({ "Jobs/run_paced": countingStarts(run) }),
    // Among other traffic, the record on its way would seldom be the grant.
    async probe(run) {
      const withPermit = { features: new Set(["permits"]), permits: ["paced/{tenant}"] };
      for (let i = 0; i < 45; i++) {
        const hasPermits = run.random.oneIn(3);
        const job = jobOf(`paced${i}`, { mode: "call", ...(hasPermits && withPermit) });
        run.beginTraffic(startJob(run, hasPermits ? job : underLimit("paced", job)));
      }
      for (let i = 0; i < 4; i++) {
        await run.world.runFor(run.random.between(500, 1_500));
        await run.world.runFor(await freezeAtWork(run, GRANT_GAP_MS));
      }
      await run.awaitTraffic();
      await awaitRest(run, "after leaders have thawed");
    },
  },
  {
    name: "faults",
    oneIn: 5,
    disturb: injectFaults,
  },
  {
    name: "node restart",
    oneIn: 4,
    prepare: (plan) => plan.addRule("model/thrifty", { budgets: [CREDITS, "1/1d"] }),
    async probe(run) {
      const job = underModel(jobOf("thrifty", { tenant: "thrifty", takesMs: 1_000 }));
      const call = await run.settle(startJob(run, job));
      await run.until(() => call.attempts > 0, "a call with a budget starts");
      run.isDisturbed = true;
      for (const server of run.bank.cluster.servers) {
        if (run.random.oneIn(2)) server.crash();
        else void server.stop();
      }
      const what = "a call that has spent its budget goes on after a restart of its node";
      await run.until(() => call.outcome?.status === 200, what);
    },
  },
  {
    name: "restore",
    oneIn: 5,
    configure: () => ({ backup: { intervalMs: undefined, archiveIntervalMs: undefined } }),
    traffic: backUp,
    disturb: restore,
  },
];

async function injectFaults(run: Run): Promise<void> {
  const { world, random, plan } = run;
  const { cluster } = run.bank;
  const hasReplicas = plan.has("replicas");
  run.isDisturbed = true;
  for (const { job } of run.calls.values()) {
    if (job.failure === undefined && random.oneIn(10)) job.failure = "cut";
  }
  const drawn = cluster.faults.kinds.filter((kind) => kind !== "clock" && random.oneIn(2));
  const alone = drawn.filter((kind) => kind !== "add-machine");
  cluster.faults.kinds = [...USUAL_FAULTS, ...(hasReplicas ? [...drawn, ...LEADER_FAULTS] : alone)];
  if (plan.has("fairness")) {
    // A turn whose attempt fails is lost to the ledger, which counts shares where handlers start.
    const failing: readonly FaultKind[] = [...HANDLER_FAULTS, "deployment-cut"];
    cluster.faults.kinds = cluster.faults.kinds.filter((kind) => !failing.includes(kind));
  }
  const endMs = world.nowMs + random.between(TRAFFIC_MS, hasReplicas ? 10_000 : 5_000);
  while (world.nowMs < endMs) {
    await world.runFor(random.between(1, 1_000));
    if (hasReplicas && random.oneIn(3)) await freezeAtWork(run);
    else cluster.faults.act();
  }
  run.log("faults stop");
  cluster.faults.heal();
  cluster.startAll();
}

/**
 * A leader freezes for longer than an election, while a record is on its way that may grant.
 *
 * @param quietMs no other record has been on its way for so long
 * @returns the time until it thaws
 */
async function freezeAtWork(
  { bank: { cluster }, world, random }: Run,
  quietMs = 0,
): Promise<number> {
  const { servers } = cluster;
  let [isLate, workedAtMs] = [false, world.nowMs];
  world.after(quietMs === 0 ? 1_000 : 3_000, () => (isLate = true));
  const beginsWork = (): boolean => {
    if (!servers.some(isAtWork)) return false;
    const gapMs = world.nowMs - workedAtMs;
    workedAtMs = world.nowMs;
    return gapMs >= quietMs;
  };
  await world.runUntil(() => isLate || beginsWork(), RECOVERY_MS);
  const server = servers.find(isAtWork);
  if (server === undefined) return 0;
  await world.runFor(random.nextBelow(12) / 8);
  const [{ run }, frozenMs] = [server, random.between(1_500, 3_000)];
  cluster.log(`${server.name} freezes at work`);
  server.freeze();
  world.after(frozenMs, () => {
    if (server.run === run) server.thaw();
  });
  return frozenMs;
}

/** Whether the node leads a group with a record that is not committed yet. */
export function isAtWork(server: SimServer): boolean {
  return (server.cluster?.groups() ?? []).some(
    ({ role, lastIndex, commit }) => role === "leader" && commit < lastIndex,
  );
}

/** Makes a backup in the middle of the traffic, and tries again if a fault ends it. */
async function backUp(run: Run): Promise<void> {
  const operate = async (service: string) => {
    const { text } = await run.ask("admin", `POST /stet/cluster/${service}`, { json: {} });
    return JSON.parse(text) as Partial<BackupStatus>;
  };
  await run.pause(run.random.between(300, TRAFFIC_MS));
  run.hasBackupBegun = true;
  run.backedUp = [...run.calls.values()].filter(({ outcome, parent }) => {
    return outcome?.status === 200 && parent === undefined;
  });
  for (let status: Partial<BackupStatus> = {}; status.last === undefined;) {
    if (status.running === undefined) await operate("backups.create");
    await run.pause(500);
    status = await operate("backups.status");
  }
}

/**
 * The cluster is lost. Its backup is restored paused, and released service by service. Clients
 * repeat all their calls, since they cannot know which of them the backup has.
 */
async function restore(run: Run): Promise<void> {
  const { world, random, bank: lost } = run;
  await run.awaitTraffic();
  run.log("the cluster is lost");
  run.isDisturbed = true;
  for (const server of lost.cluster.servers) server.crash();
  // Handlers notice that their connections are gone.
  await world.runFor(2_000);
  const calls = [...run.calls.values()];
  for (const call of calls.filter((each) => !run.backedUp.includes(each))) {
    Object.assign(call, { outcome: undefined, isAwaited: false, isCancelled: false });
    // The backup may have a record's call at its end, and then nobody would tell its id again.
    if (!call.job.features.has("Kafka")) call.id = undefined;
  }
  const restorePartitions = random.oneIn(3) ? random.between(1, 4) : undefined;
  const wish = { restoreBackup: "latest", restorePartitions, wallMs: world.wallMs };
  await run.startCluster({ store: lost.store, restore: { ...wish, restore: "paused" } });
  // Otherwise a node that restarts without its disks would restore a cluster of its own.
  run.bank.snapshots.restore = "off";
  await run.settle(run.putRules(run.rules));
  if (run.bank.attempted.size > 0) throw new Error("A paused cluster has called a handler");

  const release = (service: string, json: object) =>
    run.settle(run.administer(`POST /stet/cluster/cluster.${service}`, json));
  const isObject = random.oneIn(2);
  const isHeld = ({ key }: Job) => (key !== undefined) !== isObject;
  const attemptsOfHeld = () => calls.flatMap((it) => (isHeld(it.job) ? [it.attempts] : [])).join();
  const before = attemptsOfHeld();
  await release("releaseServices", { services: [isObject ? "Carts" : "Jobs"] });
  const early = underModel(jobOf("early", { ...(isObject && { key: "early" }) }));
  await expectSuccess(run, early, "a released service runs while another one is held");
  if (attemptsOfHeld() !== before) throw new Error("A service that is held has had an attempt");
  await release("release", {});
  for (const call of calls.filter(({ parent }) => parent === undefined)) {
    if (call.link !== undefined) run.begin(followLink(run, call.link, call));
    if (!run.backedUp.includes(call)) run.beginTraffic(start(run, call));
  }
}
