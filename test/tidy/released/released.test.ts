// A program that was written against a release keeps working: its commands, abbreviations, flags,
// settings, routes and exports are still there. `released.txt` is recorded from the releases
// 2a67fc5, 610430f, 3d3df94b, 68737377 and f9c0bc87 by `record.ts`. Mend the code when this fails,
// never that file.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { findIgnoredKey } from "#platform/config/foreign-keys";
import { ROOT } from "../source-files.ts";
import { type Offers, REQUIRED, readOffers } from "./offers.ts";
import { parseOffers, printOffers, RELEASED_FILE } from "./offers-file.ts";

const released = parseOffers(readFileSync(RELEASED_FILE, "utf8"));
const today = await readOffers(ROOT);

/** What a program may use of `before`, and fails with in `after`. */
function findBreaks(before: Offers, after: Offers): string[] {
  return [...before].flatMap(([subject, items]) => {
    const present = after.get(subject) ?? new Set();
    const works = (item: string): boolean => {
      if (item.startsWith(REQUIRED) || present.has(item)) return true;
      if (subject !== "ignored settings") return present.has(item.replace(/=[^.].*/, "=*"));
      return after.get("settings")?.has(item) === true || findIgnoredKey(item) !== undefined;
    };
    const lost = [...items].filter((item) => !works(item));
    const added = [...present].filter((item) => item.startsWith(REQUIRED) && !items.has(item));
    return [...lost, ...added].map((item) => `${subject}: ${item}`);
  });
}

test("everything that a release has offered is still there", () => {
  expect(findBreaks(released, today)).toEqual([]);
});

test.each([
  ["stet partitions leadership pin", "~pi"],
  ["stet cluster health", "--address=*"],
  ["stet server", "--production"],
  ["stet nodes drain", "parameters:2"],
  ["settings", "base-dir"],
  ["settings", "tls.mode=prefer"],
  ["admin API DELETE", "/deployments/{}"],
  ["ingress /restate/", "awakeables"],
  ["exports of ./testing", "RestateTestEnvironment"],
])("%s without %s is noticed", (subject, item) => {
  const less = new Map(today).set(subject, new Set(today.get(subject)));
  less.get(subject)?.delete(item);

  expect(findBreaks(released, less)).toContain(`${subject}: ${item}`);
});

test.each([
  ["stet-library", "./page"],
  ["exports of stet-library", "limit"],
  ["exports of stet-library/page", "applyResets"],
  ["exports of stet-library/testing", "startTestServer"],
  ["exports of stet for Python", "limit"],
])("the next release records that %s has %s", (subject, item) => {
  expect(today.get(subject)).toContain(item);
});

test("a flag that becomes required is noticed", () => {
  const subject = "stet nodes list";
  const more = new Set(today.get(subject)).add(`${REQUIRED}--admin`);

  expect(findBreaks(today, new Map(today).set(subject, more))).toEqual([
    "stet nodes list: required:--admin",
  ]);
});

test("the file loses nothing of what is recorded", () => {
  expect(parseOffers(printOffers(today))).toEqual(today);
});
