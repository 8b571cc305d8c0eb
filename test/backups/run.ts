// `make backup-drill`: see --help.
import { randomInt } from "node:crypto";
import process from "node:process";
import { parseArgs } from "node:util";
import { SeededRandom } from "../crash/seeded-random.ts";
import { explainUsage, readFlags, wholeNumber } from "../fixtures/usage-error.ts";
import { runDrill } from "./drill.ts";
import { startMoto } from "./moto.ts";

const HELP = `Usage: node test/backups/run.ts [options]

Three nodes move money between accounts, are killed, make backups to an S3 server and archive their
log. Meanwhile other nodes restore each backup, and as many random moments. Each copy has to finish
what was under way, balance, and contain what was answered before. Needs Python, for Moto.

Options:
  --minutes N      length of the run (default: 30)
  --interval N     seconds between two backups, and about as many between two kills (default: 60)
  --endpoint URL   another S3 server instead of Moto, with a bucket "drill" that the key "drill"
                   with the secret "drill" may use
  --seed N         chooses transfers, nodes and moments (default: drawn, and printed)
  --help           print this text

Exit code: 0 when every copy is right, 1 otherwise, 2 on wrong usage.
`;

const print = (line: string) => void process.stdout.write(`${line}\n`);

async function main(): Promise<number> {
  const options = {
    minutes: { type: "string", default: "30" },
    interval: { type: "string", default: "60" },
    endpoint: { type: "string" },
    seed: { type: "string", default: `${randomInt(2 ** 32)}` },
    help: { type: "boolean" },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const random = new SeededRandom(wholeNumber("--seed", values.seed));
  const durationMs = wholeNumber("--minutes", values.minutes, 1) * 60_000;
  const backupIntervalMs = wholeNumber("--interval", values.interval, 2) * 1_000;
  print(`Again with --seed ${values.seed}`);
  // The SDK rejects promises of attempts that a kill has ended.
  process.on("unhandledRejection", () => {});
  const store = {
    DESTINATION: `s3://drill/${Date.now()}`,
    AWS_ENDPOINT_URL: values.endpoint ?? (await startMoto("drill")).url,
    AWS_ALLOW_HTTP: "true",
    AWS_REGION: "us-east-1",
    AWS_ACCESS_KEY_ID: "drill",
    AWS_SECRET_ACCESS_KEY: "drill",
  };
  const violations = await runDrill({
    durationMs,
    backupIntervalMs,
    store,
    random: (bound) => random.between(0, bound - 1),
    onProgress: (line) => print(`  ${Math.round(process.uptime())} s: ${line}`),
  });
  for (const violation of violations.slice(0, 20)) print(`VIOLATION ${violation}`);
  print(violations.length === 0 ? "1 passed, 0 failed" : "0 passed, 1 failed");
  return Math.min(1, violations.length);
}

process.exit(await explainUsage(main));
