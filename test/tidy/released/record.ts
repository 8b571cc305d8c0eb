// Adds what revisions offer to `released.txt`, once for each release:
// node_modules/.bin/node test/tidy/released/record.ts REVISION...
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { ROOT } from "../source-files.ts";
import { REQUIRED, readOffers } from "./offers.ts";
import { parseOffers, printOffers, RELEASED_FILE } from "./offers-file.ts";

const all = parseOffers(readFileSync(RELEASED_FILE, "utf8"));
mkdirSync(join(ROOT, ".build"), { recursive: true });
for (const revision of process.argv.slice(2)) {
  // Inside the repository, where packages are found.
  const folder = mkdtempSync(join(ROOT, ".build", "released-"));
  try {
    const maxBuffer = Number.POSITIVE_INFINITY;
    const input = execFileSync("git", ["-C", ROOT, "archive", revision], { maxBuffer });
    execFileSync("tar", ["-x", "-C", folder], { input });
    for (const [subject, items] of await readOffers(folder)) {
      const before = all.get(subject) ?? items;
      // A flag may be required only if every release has required it.
      const isKept = (item: string) =>
        !item.startsWith(REQUIRED) || (before.has(item) && items.has(item));
      all.set(subject, new Set([...before, ...items].filter(isKept)));
    }
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
writeFileSync(RELEASED_FILE, printOffers(all));
