// Who opens a page of the console, and who only looks whether it is there.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { WebUi } from "#api/admin/web-ui/web-ui";

const accept = "text/html";
let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "console-"));
  writeFileSync(join(folder, "console-1.js"), "render()");
});

afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  ["GET", "/ui/", 1],
  ["GET", "/ui/invocations/inv_1", 1],
  ["GET", "/ui/console-1.js", 0],
  ["HEAD", "/ui/", 0],
])("%s %s is a visit: %d", async (method, pathname, visits) => {
  let count = 0;
  const webUi = new WebUi(folder, () => {
    count++;
  });

  const answer = await webUi.answer({ method, pathname, accept });

  expect([answer?.status, count]).toEqual([200, visits]);
});

test("a file is kept for ever only if its name changes with it", async () => {
  writeFileSync(join(folder, "console-FTCWCR3W.css"), "");
  writeFileSync(join(folder, "llms.txt"), "# Manual");
  const webUi = new WebUi(folder, () => {});
  const ask = async (pathname: string) => await webUi.answer({ method: "GET", pathname, accept });

  expect((await ask("/ui/console-FTCWCR3W.css"))?.headers?.["cache-control"]).toMatch(/immutable/);
  expect((await ask("/ui/llms.txt"))?.headers?.["cache-control"]).toBe("no-cache");
  expect((await ask("/llms.txt"))?.headers).toEqual({ location: "./ui/llms.txt" });
});

test.each([
  ["/ui/", true],
  ["/ui/services/Shop", false],
])("the page at %s asks for the summary while it loads: %s", async (pathname, asks) => {
  const webUi = new WebUi(folder, () => {});

  const answer = await webUi.answer({ method: "GET", pathname, accept });

  const page = Buffer.from(answer !== undefined && "bytes" in answer ? answer.bytes : []);
  expect(page.toString().includes("../stet/summary")).toBe(asks);
});
