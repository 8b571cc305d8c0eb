import process from "node:process";
import { wholeNumber } from "#fixtures/usage-error";
import { oneOf, print, readCommand, runMain, SEED_OPTION, sumUp } from "../command.ts";
import { formatChecks } from "../crash/checks.ts";
import { FAULTS, type FaultName } from "./faults.ts";
import { type Plan, play } from "./play.ts";

const ALL_FAULTS = Object.keys(FAULTS) as FaultName[];

const HELP = `Usage: node test/faults/everything/run.ts [options]

Sets up three machines as the manual says, with TLS, tokens, encryption, an archive in S3, webhooks
and the change feed. HTTP clients, Kafka records and outbox rows move money while one fault follows
the other. Then all machines are lost, the cluster is restored to an earlier moment, and the work
continues. A ledger outside of Stet checks the result. Needs Java 25, Maven, Python and PostgreSQL.

Options:
  --mode NAME      everything (default), or a long run of one part, without the final restore:
                     kafka    a million records, while nodes, broker and deployment fail
                     outbox   100,000 rows, while the node that reads and the database fail
                     drill    nodes are killed, and backups and moments are restored beside them
  --rounds N       the length: each round has each fault once (default: 1, or as the mode says)
  --faults A,B     these faults instead of the usual ones: kill, freeze, disk, threads, store,
                   broker, database, secret, master-key; and on request deployment, group, drill
  --burst N        records and rows that arrive right before each fault (default: 50, or by mode)
  --threads N      worker.threads at the start (default: 2, or 1 in the other modes)
  --pgbouncer      let the nodes connect through PgBouncer; installs Debian's if there is none
  --seed N         chooses transfers, victims and the order of faults (default: drawn, and printed)
  --help           print this text

Exit code: 0 when every check holds, 1 otherwise, 2 on wrong usage.
`;

const PART = { threads: 1, rounds: 3, tellers: 1_000, hasDisaster: false };
const MODES: Readonly<Record<string, Plan>> = {
  everything: {
    systems: ["kafka", "outbox", "s3"],
    faults: ALL_FAULTS.filter((name) => !["deployment", "group", "drill"].includes(name)),
    ...{ threads: 2, rounds: 1, tellers: 4, burst: 50, hasDisaster: true },
  },
  kafka: {
    ...PART,
    systems: ["kafka"],
    faults: ["kill", "freeze", "broker", "group", "deployment"],
    burst: 67_000,
  },
  outbox: { ...PART, systems: ["outbox"], faults: ["kill", "freeze", "database"], burst: 11_000 },
  drill: { ...PART, systems: ["s3"], faults: ["kill", "drill"], burst: 0, rounds: 50 },
};

async function main(): Promise<number> {
  const text = { type: "string" } as const;
  const values = readCommand(HELP, {
    ...{ mode: text, rounds: text, faults: text, burst: text, threads: text },
    seed: SEED_OPTION,
    pgbouncer: { type: "boolean", default: false },
  });
  const plan = MODES[oneOf("--mode", values.mode ?? "everything", Object.keys(MODES))] as Plan;
  const seed = wholeNumber("--seed", values.seed);
  const possible = plan.hasDisaster ? ALL_FAULTS : plan.faults;
  const chosen = {
    rounds: wholeNumber("--rounds", values.rounds ?? `${plan.rounds}`),
    burst: wholeNumber("--burst", values.burst ?? `${plan.burst}`),
    threads: wholeNumber("--threads", values.threads ?? `${plan.threads}`, 1),
    faults:
      values.faults?.split(",").map((name) => oneOf("--faults", name, possible)) ?? plan.faults,
  };
  print(`${chosen.rounds * chosen.faults.length} faults; again with --seed ${seed}`);
  const { promise: interruption, reject } = Promise.withResolvers<never>();
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => reject(new Error(signal)));
  const onProgress = (line: string) => print(`  ${Math.round(process.uptime())} s: ${line}`);
  const isPooled = values.pgbouncer;
  const checks = await play({ ...plan, ...chosen, seed, isPooled, onProgress }, interruption);
  for (const line of formatChecks(checks)) print(line);
  return sumUp(checks);
}

process.exit(await runMain(main));
