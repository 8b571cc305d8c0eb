// The pages on guarantees name tests that exist, and describe every event of the production day.
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { EVENTS } from "../../faults/production-day/events.ts";
import { FLEET_EVENTS } from "../../faults/production-day/fleet.ts";
import { HALF_BROKEN } from "../../faults/production-day/half-broken.ts";
import { STOPS } from "../../faults/production-day/stops.ts";
import { ROOT } from "../source-files.ts";

const GUIDE = "docs/guarantees.md";
const REFERENCE = "docs/reference/guarantees.md";
/** The text of a link to a test file is the title of a test, or a part of it. */
const TEST_LINK = /\[([^\]]+)\]\(([^)]+\.test\.ts)\)/g;
/** Matches `test("…"`, and the title after the cases of `test.each` or `test.for`. */
const TITLE = /\btest(?:\.(?:each|for)\(.*?\))?\(\s*"([^"]+)"/gs;

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

function captures(text: string, pattern: RegExp): string[] {
  return Array.from(text.matchAll(pattern), ([, first = ""]) => first);
}

test.each([GUIDE, REFERENCE])("the tests that %s links exist", (page) => {
  const links = Array.from(read(page).matchAll(TEST_LINK), ([, title = "", path = ""]) => ({
    title,
    file: join(dirname(page), path),
  }));

  const missing = links.filter(({ title, file }) => {
    if (!existsSync(join(ROOT, file))) return true;
    return !captures(read(file), TITLE).some((each) => each.includes(title));
  });

  expect(links.length).toBeGreaterThan(0);
  expect(missing).toEqual([]);
});

test("the make targets that the pages name exist", () => {
  const targets = captures(read("Makefile"), /^([a-z][\w-]*):/gm);
  const named = captures(read(GUIDE) + read(REFERENCE), /`make ([\w-]+)/g);

  expect(named.length).toBeGreaterThan(0);
  expect(named.filter((name) => !targets.includes(name))).toEqual([]);
});

test("every promise links a test", () => {
  const sections = read(GUIDE).split(/^## /m).slice(1);

  const untested = sections.filter((text) => !/^Tests?: .*\]\(\.\.\/test\//m.test(text));

  expect(untested.map((text) => text.split("\n")[0])).toEqual(["Fault model"]);
});

test("the table of faults has exactly the events of the production day", () => {
  const events = [...EVENTS, ...FLEET_EVENTS, ...HALF_BROKEN, ...STOPS].map(({ name }) => name);

  expect(captures(read(REFERENCE), /^\| `([\w-]+)` \|/gm)).toEqual(events);
});
