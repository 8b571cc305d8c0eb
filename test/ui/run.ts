// `make ui`: see --help.
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { explainUsage, readFlags, UsageError } from "#fixtures/usage-error";
import { DEEDS } from "./deeds.ts";
import { measureFirstRow } from "./first-row.ts";
import { watchNodeLoss } from "./node-loss.ts";
import { QUESTIONS } from "./questions.ts";
import { openShop, type Shop } from "./sample/shop.ts";
import { watchSignIn } from "./sign-in.ts";
import { SIZE_MAX, sizeOfConsole } from "./size.ts";
import { SLIPS } from "./slips.ts";
import { viewsOf } from "./views.ts";
import { SCREENS, Visitor, type Width } from "./visitor.ts";

const HELP = `Usage: node test/ui/run.ts [options]

Opens every page of the console in Chromium, against a node with a small shop, answers ten
questions by keyboard, changes things, kills one of three nodes, and signs in. Fails on errors in
the browser, requests to other hosts, missing texts, pale texts, overflow, invisible focus, and on
the size of the console. Writes pictures of every page to .build/ui-pictures, at three widths, in
light and dark, and as people see them who cannot tell red from green: look at them.

Options, each of which selects a part; names match if they contain one of the given ones:
  --view NAME,…  pages, as views.ts calls them
  --deed NAME,…  changes and questions; also "three nodes", "sign in" and "first row"
Others:
  --width PX,…   only pictures of these widths: 360, 1440, 2560
  --stay         go on serving the shop until Ctrl-C, and open no page
  --help         print this text

Exit code: 0 when every page is as it should be, 1 otherwise, 2 on wrong usage. Without a Chromium
(in PATH, or named by CHROMIUM) all is skipped.
`;

const BUILD = join(import.meta.dirname, "..", "..", ".build");
const PICTURES = join(BUILD, "ui-pictures");
const OPTIONS = {
  view: { type: "string" },
  deed: { type: "string" },
  width: { type: "string", default: Object.keys(SCREENS).join() },
  stay: { type: "boolean", default: false },
  help: { type: "boolean", default: false },
} as const;
/** Of the longest run, unless it is looked at: 5,000 take a while. */
const FEW_STEPS = 40;

/** It notes its problems with the visitor. */
type Check = () => Promise<unknown>;
type Wants = (part: "view" | "deed", name: string) => boolean;

async function main(): Promise<number> {
  const { values } = readFlags(() => parseArgs({ options: OPTIONS }));
  if (values.help) {
    print(HELP);
    return 0;
  }
  const widths = values.width.split(",").map(Number) as Width[];
  if (!widths.every((width) => width in SCREENS)) throw new UsageError("There is no such width");
  const isAll = (values.view ?? values.deed) === undefined;
  const wants: Wants = (part, name) =>
    isAll || (values[part]?.split(",").some((word) => name.includes(word)) ?? false);
  if (isAll && !values.stay) rmSync(PICTURES, { recursive: true, force: true });
  mkdirSync(PICTURES, { recursive: true });
  const isLong = wants("view", "run-long") || wants("deed", "first row");
  const shop = await openShop(isLong ? undefined : FEW_STEPS);
  try {
    if (values.stay) return await stay(shop);
    const visitor = await Visitor.start(shop.admin);
    const checks = checksOf(visitor, shop, { wants, widths });
    return await runAll(visitor, checks).finally(() => visitor.close());
  } finally {
    await shop.close();
  }
}

async function stay({ admin, runs }: Shop): Promise<0> {
  print(`${admin}/ui/`);
  for (const [name, id] of Object.entries(runs)) print(`  ${name} ${id}`);
  await new Promise((resolve) => process.once("SIGINT", resolve));
  return 0;
}

function checksOf(
  visitor: Visitor,
  shop: Shop,
  { wants, widths }: { readonly wants: Wants; readonly widths: readonly Width[] },
): readonly Check[] {
  const views = viewsOf(shop).filter(({ name }) => wants("view", name));
  const ifWanted = (name: string, check: Check) => (wants("deed", name) ? [check] : []);
  const note = (problems: readonly string[]) => visitor.problems.push(...problems);
  return [
    ...ifWanted("first row", () => measureFirstRow(visitor, shop.runs.long).then(print)),
    ...QUESTIONS.flatMap((each) => ifWanted(each.asks, () => visitor.ask(each, shop))),
    ...views.flatMap((view) => widths.map((width) => () => visitor.look(view, width, PICTURES))),
    // After these: they change what the others see.
    ...[...SLIPS, ...DEEDS].flatMap((deed) => ifWanted(deed.does, () => visitor.try(deed, shop))),
    ...ifWanted("three nodes", () => watchNodeLoss().then(note)),
    ...ifWanted("sign in", () => watchSignIn(PICTURES).then(note)),
  ];
}

async function runAll(visitor: Visitor, wanted: readonly Check[]): Promise<number> {
  if (wanted.length === 0) throw new UsageError("Nothing has such a name");
  const { problems } = visitor;
  const weigh = async () => {
    const size = sizeOfConsole(join(BUILD, "ui"));
    print(`${Math.round(size / 1_000)} kB of at most ${SIZE_MAX / 1_000}; pictures: ${PICTURES}`);
    if (size > SIZE_MAX) problems.push("the console is too large");
  };
  const checks = [() => visitor.lookAtPlantedFlaws(), ...wanted, weigh];
  let failed = 0;
  for (const check of checks) {
    await check().catch((error: Error) => problems.push(error.message));
    if (problems.length > 0) failed += 1;
    for (const problem of problems.splice(0)) print(`PROBLEM ${problem}`);
  }
  print(`${checks.length - failed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

try {
  process.exit(await explainUsage(main));
} catch (error) {
  if ((error as { readonly code?: string }).code !== "ENOENT") throw error;
  print("Skipped: there is no Chromium here\n0 passed, 0 failed, 1 skipped");
  process.exit(0);
}
