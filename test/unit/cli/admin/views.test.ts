import { afterEach, expect, test } from "vitest";
import { type FakeAdmin, startAdmin } from "./fake-admin.ts";

const SIGNED = { description: "", by: null, at: "2026-01-01T00:00:00.000Z" };
const VIEWS = [
  { name: "bank", link: "invocations?show=failed+step%3A%22call+bank%22", ...SIGNED },
  { name: "one", link: "sql?q=SELECT+1", ...SIGNED },
  { name: "sofa", link: "objects/Stock/sofa", ...SIGNED },
];

let admin: FakeAdmin;
afterEach(() => admin.close());

async function run(words: string) {
  admin = await startAdmin({
    "GET /stet/views": { views: VIEWS },
    "PUT /stet/views/": {},
    "GET /stet/invocations": { invocations: [], count: 0, next_page: null },
    "SELECT 1": [{ one: 1 }],
  });
  return admin.run(words);
}

test.each([
  ["failing -service:Mail", "invocations?show=failing+-service%3AMail"],
  ["--sql SELECT(1)", "sql?q=SELECT%281%29"],
  ["--link https://ops.example/stet/ui/audit?text=/ui/", "audit?text=/ui/"],
  ["--link audit", "audit"],
])("views save x %s saves %s, and prints its address", async (words, link) => {
  const { printed } = await run(`views save x ${words}`);

  expect(admin.asked.map(({ body }) => body)).toEqual([{ link }]);
  expect(printed).toContain(`${admin.url}/ui/views/x`);
});

test.each(["", "failing --sql 1", "took:soon"])("views save x %s saves nothing", async (words) => {
  const { exitCode } = await run(`views save x ${words}`.trim());

  expect([exitCode, admin.asked]).toEqual([2, []]);
});

test("a list is shown with the words that were saved", async () => {
  await run("views show bank");

  const { searchParams } = new URL(admin.asked.at(-1)?.line.slice(4) ?? "", admin.url);
  expect(searchParams.get("show")).toBe('failed step:"call bank"');
});

test.each([
  ["one --json", '[{"one":1}]'],
  ["sofa", "/ui/views/sofa"],
])("views show %s prints %s", async (words, text) => {
  expect((await run(`views show ${words}`)).printed).toContain(text);
});
