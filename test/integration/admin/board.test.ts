// Saved views and known causes over the admin API.
import { afterAll, beforeAll, expect, test } from "vitest";
import { type AdminHarness, startAdmin } from "./admin-harness.ts";

let admin: AdminHarness;
beforeAll(async () => {
  admin = await startAdmin();
});
afterAll(() => admin.close());

const save = (name: string, link: string) =>
  admin.call("PUT", `/stet/views/${encodeURIComponent(name)}`, { link });

test.each(["", "?at=1", "sql?q=SELECT+1", "objects/Cart/a%2Fb", "objects/Cart/..a"])(
  "the link %j is saved",
  async (link) => {
    const name = `Küche / ${link.length}`;

    expect((await save(name, link)).status).toBe(200);

    const { json } = await admin.call("GET", "/stet/views");
    expect(json.views).toContainEqual(expect.objectContaining({ name, link, by: null }));
  },
);

test.each(["https://a.example", "//a.example", "/ui/sql", "../x", "sql/../..", "a/%2E%2e", "a\\b"])(
  "the link %j, which leaves the console, is refused",
  async (link) => {
    const { json } = await save("elsewhere", link);

    expect(json.message).toContain("expected what follows /ui/");
  },
);

test.each([" a", "a\nb", "a".repeat(81)])("the name %j is refused", async (name) => {
  expect((await save(name, "sql")).status).toBe(400);
});

test("a cause is known for as long as the request says", async () => {
  const { json } = await admin.call("PUT", "/stet/known-causes/f1", { note: "bank", for: "2h" });

  expect(Date.parse(json.until) - Date.parse(json.at)).toBe(7_200_000);
  expect((await admin.call("GET", "/stet/known-causes")).json).toEqual({ known_causes: [json] });
  expect((await admin.call("DELETE", "/stet/known-causes/f1")).status).toBe(204);
  expect((await admin.call("GET", "/stet/known-causes")).json).toEqual({ known_causes: [] });
});
