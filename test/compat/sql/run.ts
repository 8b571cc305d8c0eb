// `make sql-compat`: the same statements to the original and to Stet, with the same invocations in
// both, and their answers side by side.

import { writeFileSync } from "node:fs";
import process from "node:process";
import { parseArgs } from "node:util";
import { isolateNetwork } from "#fixtures/loopback";
import { NodeProcess } from "#fixtures/node-process";
import { explainUsage, readFlags } from "#fixtures/usage-error";
import { serveSdk } from "../conformance/support/serving/serve-sdk.ts";
import { type Answer, ask, isSameAnswer } from "./answer.ts";
import { RECORDED, readExpressions, readRecorded, readTableDifferences } from "./expressions.ts";
import { normalRows } from "./normal-form.ts";
import { columnQueries, readQueries } from "./queries.ts";
import { Subject } from "./subject.ts";

const HELP = `Usage: node test/compat/sql/run.ts [options]

Asks the original and the built server the same statements: those of the web UI and of the official
command, with functions and operators, and on every column of every table. Prints each whose answers
differ in names, types or rows; ids and times aside.

Options:
  --only TEXT   statements that contain this
  --record      asks the original for the answers that the unit test of the dialect expects, instead
  --help        print this text

Exit code: 0 when none differs without a reason, 1 otherwise, 2 on wrong usage.
`;
const SHOWN_ROWS = 3;
const SHOWN_CHARACTERS = 600;

async function main(): Promise<number> {
  const { values } = readFlags(() =>
    parseArgs({
      options: {
        only: { type: "string", default: "" },
        record: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    }),
  );
  if (values.help) {
    print(HELP);
    return 0;
  }
  await isolateNetwork();
  return values.record ? record() : compare(values.only);
}

/** Writes what the original answers, and prints where that has changed. */
async function record(): Promise<number> {
  const node = await NodeProcess.start({ target: "original" });
  const before = new Map(readRecorded().map(({ sql, answer }) => [sql, answer]));
  const lines: string[] = [];
  for (const sql of readExpressions()) {
    const answer = await ask(node.admin, sql);
    const known = before.get(sql);
    if (known !== undefined && !isSameAnswer(known, answer)) print(`changed: ${sql}`);
    lines.push(`${JSON.stringify({ sql, answer })}\n`);
  }
  writeFileSync(RECORDED, lines.join(""));
  print(`${lines.length} answers recorded`);
  await node.dispose();
  return 0;
}

async function compare(only: string): Promise<number> {
  const endpoint = await serveSdk("http2");
  const [original, stet] = await Promise.all([
    Subject.start("original", endpoint.uri),
    Subject.start("stet", endpoint.uri),
  ]);
  const queries = [...readQueries(), ...columnQueries(await original.columns())];
  const chosen = queries.filter((sql) => sql.includes(only));
  const explained = new Set(readTableDifferences());
  let differences = 0;
  let explanations = 0;
  for (const sql of chosen) {
    const [theirs, ours] = await Promise.all([
      normalAnswer(original, sql),
      normalAnswer(stet, sql),
    ]);
    if (String(theirs) === String(ours)) continue;
    if (explained.has(sql)) {
      explanations++;
      continue;
    }
    differences++;
    print(`FAILED ${sql}`);
    for (const line of missing(theirs, ours)) print(`  original: ${line}`);
    for (const line of missing(ours, theirs)) print(`  Stet:     ${line}`);
  }
  const same = chosen.length - differences - explanations;
  print(`${same} answers are the same, ${explanations} differ on purpose, ${differences} differ`);
  print(`${chosen.length - differences} passed, ${differences} failed`);
  await Promise.all([original.stop(), stet.stop()]);
  endpoint.close();
  return differences === 0 ? 0 : 1;
}

/** Columns, then rows; one word for a refusal. */
async function normalAnswer(subject: Subject, sql: string): Promise<readonly string[]> {
  const answer: Answer = await ask(subject.admin, subject.fill(sql));
  if ("error" in answer) return [`refused: ${answer.error}`];
  return [answer.columns.join(", "), ...normalRows(answer.rows, sql, subject.names)];
}

function missing(lines: readonly string[], others: readonly string[]): readonly string[] {
  return lines
    .filter((line) => !others.includes(line))
    .slice(0, SHOWN_ROWS)
    .map((line) => line.slice(0, SHOWN_CHARACTERS));
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}

process.exitCode = await explainUsage(main);
