// `make web-ui`: see --help.

import { join } from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { chromium } from "playwright-core";
import { FRUGAL_FLAGS, findChromium } from "../../fixtures/chromium.ts";
import { isolateNetwork } from "../../fixtures/loopback.ts";
import { NodeProcess } from "../../fixtures/node-process.ts";
import { explainUsage, readFlags, UsageError } from "../../fixtures/usage-error.ts";
import { serveShop } from "../../product/console/sample/services.ts";
import { type Ids, live } from "./life.ts";
import { startProxy } from "./proxy.ts";
import { type Visit, Visitor } from "./visitor.ts";

const HELP = `Usage: node test/compat/web-ui/run.ts [options]

Opens the pages of the original's web UI in Chromium, with the admin API of the original and with
that of Stet, after the same calls. The pages come from the running original; none of its files is
kept. A page fails if it has an error with Stet only, or shows something else, row by row; what
differs for a reason is named in EXPLAINED.

Options:
  --page TEXT,…      only pages whose address contains one of them
  --pictures FOLDER  save what each page looks like with both
  --help             print this text

Exit code: 0 when every page is the same, 1 otherwise, 2 on wrong usage. Without a Chromium, in PATH
or named by CHROMIUM, all is skipped.
`;

const ALL = "sort_field=created_at&sort_order=DESC";
const COLUMNS = "column=id&column=created_at&column=target&column=status";
const RUNNING = encodeURIComponent('{"operation":"IN","value":["running"]}');
/** With the names of ids in braces. */
const PAGES = [
  "/ui/overview",
  "/ui/overview?view=deployments",
  `/ui/invocations?${ALL}&${COLUMNS}`,
  `/ui/invocations?filter_status=${RUNNING}&sort_field=none`,
  "/ui/invocations/{paid}",
  "/ui/invocations/{failing}",
  "/ui/invocations/{queued}",
  "/ui/invocations/{asleep}",
  "/ui/invocations/{refused}",
  "/ui/invocations/{delayed}",
  "/ui/invocations/{paused}",
  "/ui/services/Inventory",
  "/ui/overview?servicePlayground=Orders",
  "/ui/workflows",
  "/ui/virtual-objects",
  "/ui/state",
  "/ui/state/Inventory",
  "/ui/flow-control/rules",
  "/ui/flow-control/counters",
  "/ui/flow-control/vqueues",
  "/ui/introspection",
  "/ui/query-stats",
] as const;
const SHOWN_MAX = 600;
/** Lines that may be there with one of the servers only, and why. */
const EXPLAINED: readonly (readonly [page: string, line: RegExp, reason: string])[] = [
  ["{failing}", /^\d+$/, "it goes on failing while the pages are opened"],
  ["{failing}", /^Last attempt$/, "the original forgets the last failure during a long wait"],
  ["query-stats", /^\+?\d+$/, "it counts what this very browser has asked"],
  [
    "query-stats",
    /^(?:\/ui\/.*|State|Workflows)(?: · Dialog)?$/,
    "it names the pages that were open while the browser polled",
  ],
];

async function main(): Promise<number> {
  const options = {
    page: { type: "string", default: "" },
    pictures: { type: "string" },
    help: { type: "boolean", default: false },
  } as const;
  const { values } = readFlags(() => parseArgs({ options }));
  if (values.help) {
    print(HELP);
    return 0;
  }
  const wanted = values.page.split(",");
  const pages = PAGES.filter((page) => wanted.some((text) => page.includes(text)));
  if (pages.length === 0) throw new UsageError(`No page has "${values.page}" in its address`);
  await isolateNetwork();
  const browser = await chromium.launch({ executablePath: findChromium(), args: FRUGAL_FLAGS });
  const shop = await serveShop();
  const original = await NodeProcess.start({ target: "original", name: "original" });
  const stet = await NodeProcess.start({ name: "stet" });
  const proxy = await startProxy(original.admin, stet.admin);
  try {
    const idsThere = await live(original, shop.uri);
    const idsHere = await live(stet, shop.uri);
    const there = await Visitor.open(browser, original.admin);
    const here = await Visitor.open(browser, proxy.origin);
    let failed = 0;
    for (const page of pages) {
      const expected = await there.visit(addressOf(page, idsThere));
      const seen = await here.visit(addressOf(page, idsHere));
      if (!compare(page, expected, seen)) failed++;
      if (values.pictures === undefined) continue;
      const name = join(values.pictures, page.replaceAll(/\W+/g, "-").slice(1, 40));
      await there.draw(`${name}-original.png`);
      await here.draw(`${name}-stet.png`);
    }
    print(`${pages.length - failed} passed, ${failed} failed`);
    return failed === 0 ? 0 : 1;
  } finally {
    await browser.close();
    proxy.close();
    await Promise.all([original.dispose(), stet.dispose()]);
    shop.server.close();
  }
}

function addressOf(page: string, ids: Ids): string {
  return page.replace(/\{(\w+)\}/, (_, name) => ids[name as keyof Ids]);
}

/** Prints what differs; true if the page shows the same with Stet. */
function compare(page: string, expected: Visit, seen: Visit): boolean {
  const isExplained = (line: string) =>
    EXPLAINED.some(([where, text]) => page.includes(where) && text.test(line));
  const missing = without(expected.lines, seen.lines).filter((line) => !isExplained(line));
  const added = without(seen.lines, expected.lines).filter((line) => !isExplained(line));
  const problems = seen.problems.slice(expected.problems.length);
  const isSame = missing.length + added.length + problems.length === 0;
  print(`${isSame ? "ok" : "FAIL"}`.padEnd(5) + page);
  if (missing.length > 0) print(`     only the original: ${shorten(missing.join(" | "))}`);
  if (added.length > 0) print(`     only Stet: ${shorten(added.join(" | "))}`);
  for (const problem of problems) print(`     ${shorten(problem)}`);
  return isSame;
}

/** Lines that the others do not have, each as often as it is missing there. */
function without(lines: readonly string[], others: readonly string[]): readonly string[] {
  const rest = [...others];
  return lines.filter((line) => {
    const at = rest.indexOf(line);
    if (at >= 0) rest.splice(at, 1);
    return at < 0;
  });
}

function shorten(text: string): string {
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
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
