// `make crash-outbox`: see --help.
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags, wholeNumber } from "../../fixtures/usage-error.ts";
import { runOutbox } from "./campaign.ts";

const HELP = `Usage: node test/crash/outbox/run.ts [options]

An application writes rows into an outbox in PostgreSQL, which three nodes turn into calls. In turn,
the node that reads is killed, the database crashes, and the node that reads is frozen. Every
committed row has to take effect once, those of a key in order, and no row that was rolled back.

Options:
  --rows N       rows that are committed (default: 100000)
  --faults N     faults, one after the other (default: 9)
  --keys N       objects that take the rows (default: 1000)
  --pgbouncer    let the nodes connect through PgBouncer; installs Debian's if there is none
  --help         print this text

Exit code: 0 when every row took effect once and in order, 1 otherwise, 2 on wrong usage.
`;

async function main(): Promise<number> {
  const options = {
    rows: { type: "string", default: "100000" },
    faults: { type: "string", default: "9" },
    keys: { type: "string", default: "1000" },
    pgbouncer: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const violations = await runOutbox({
    rows: wholeNumber("--rows", values.rows, 1),
    faults: wholeNumber("--faults", values.faults),
    keys: wholeNumber("--keys", values.keys, 1),
    isPooled: values.pgbouncer,
    onProgress: (line) => process.stdout.write(`${process.uptime().toFixed(1)} s: ${line}\n`),
  });
  const result = violations.length === 0 ? "1 passed, 0 failed" : "0 passed, 1 failed";
  process.stdout.write([...violations.map((text) => `VIOLATION ${text}`), result, ""].join("\n"));
  return violations.length === 0 ? 0 : 1;
}

process.exit(await explainUsage(main));
