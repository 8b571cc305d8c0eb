// A short form of `make ui`: its size, and some questions, answered by keyboard in a real browser.
// Needs the built server, and a Chromium: without one no question is asked.
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { isChromiumMissing } from "#fixtures/chromium";
import { skipWhen } from "#fixtures/skip";
import { QUESTIONS } from "../../product/console/questions.ts";
import { openShop, type Shop } from "../../product/console/sample/shop.ts";
import { SIZE_MAX, sizeOfConsole } from "../../product/console/size.ts";
import { SLIPS } from "../../product/console/slips.ts";
import { Visitor } from "../../product/console/visitor.ts";

const STEPS = 40;
/** Every third one touches most pages. */
const ASKED = QUESTIONS.filter((_, index) => index % 3 === 0);

test("a first visit loads no more than is allowed", () => {
  const folder = join(import.meta.dirname, "..", "..", "..", ".build", "ui");

  const size = sizeOfConsole(folder);

  expect(size).toBeGreaterThan(0);
  expect(size).toBeLessThanOrEqual(SIZE_MAX);
});

const needsBrowser = skipWhen(
  isChromiumMissing(),
  "Chromium is missing (Debian's package chromium)",
);

describe("the console answers", needsBrowser, () => {
  let shop: Shop;
  let visitor: Visitor;
  beforeAll(async () => {
    shop = await openShop(STEPS);
    visitor = await Visitor.start(shop.admin);
    // The first list starts the SQL engine, which has a low priority and is slow on busy cores.
    const listFailing = async () => {
      const response = await fetch(`${shop.admin}/stet/invocations?show=failing`);
      return ((await response.json()) as { invocations?: unknown[] }).invocations?.length ?? 0;
    };
    await vi.waitUntil(async () => (await listFailing()) >= 4, { timeout: 60_000, interval: 250 });
  }, 180_000);
  afterAll(async () => {
    await visitor?.close();
    await shop?.close();
  });

  test.each(ASKED)("$asks", async (question) => {
    const before = visitor.problems.length;

    await visitor.ask(question, shop);

    expect(visitor.problems.slice(before)).toEqual([]);
  });

  test.each(SLIPS)("while somebody $does", async (slip) => {
    const before = visitor.problems.length;

    await visitor.try(slip, shop);

    expect(visitor.problems.slice(before)).toEqual([]);
  });
});
