import { expect, onTestFinished, test, vi } from "vitest";
import { findDeploymentAt } from "#cli/admin/replay-calls";
import { ReplayTarget } from "#runtime/replay-check/index";
import { type Answers, Refusal, startAdmin } from "./fake-admin.ts";

test.each(["http://shop:9080/v2?code=secret", "http://shop:9080/v2?***"])(
  "a replay finds the deployment that it replaces when the node shows it as %s",
  async (uri) => {
    const deployments = [
      { id: "dp_1", uri },
      { id: "dp_2", uri: "http://shop:9080/v3?***" },
    ];
    const client = { call: async () => ({ deployments }) } as never;

    expect(await findDeploymentAt(client, "http://shop:9080/v2?code=secret")).toBe("dp_1");
  },
);

const REPORT = { calls: 1, failures: 0, skipped: 0, unstarted: 0, handlers: [] };

async function serve(answers: Answers) {
  const admin = await startAdmin(answers);
  onTestFinished(admin.close);
  return admin;
}

test.each([401, 403])("a replay that gets status %d advises credentials", async (status) => {
  const { run, url, asked } = await serve({ "GET /discover": new Refusal(status, "<html>") });

  const { noted } = await run(
    `replay --deployment ${url} --use-http1.1 --extra-header Authorization=key`,
  );

  expect(noted).toMatch(new RegExp(`status ${status}.*--extra-header.*--gcp-id-token`, "s"));
  expect(noted).toMatch(/additional-request-headers.*--require-replay/s);
  expect(noted).not.toContain("Start it");
  expect(asked).toMatchObject([{ authorization: "key" }]);
});

test.each([
  ["403 Forbidden", "--gcp-id-token"],
  ["413 Payload Too Large", "request size"],
  ["502 Bad Gateway", "Start it"],
])("a registration that gets %s advises %s", async (status, advice) => {
  const message = `[META0003] got status code '${status}'. Response headers: {}`;
  const { run } = await serve({
    "GET /deployments": { deployments: [] },
    "GET /services": { services: [] },
    "POST /deployments": new Refusal(500, message, "DEPLOYMENT_UNREACHABLE"),
  });

  expect((await run("deployments register http://shop.test --yes")).noted).toContain(advice);
});

test("a node replays against a registered deployment, and the command names skipped calls", async () => {
  const skipped_calls = [{ message: "1 call was NOT checked: inv_1" }];
  const { run, asked } = await serve({
    "POST /stet/replay": { ...REPORT, skipped: 1, skipped_calls },
  });

  const { noted, exitCode } = await run("replay --deployment dp_1");

  expect([exitCode, asked[0]?.body]).toEqual([
    0,
    { deployment: "dp_1", sample: 1000, unfinished: true },
  ]);
  expect(noted).toContain("Warning: 1 call was NOT checked: inv_1");
});

test.each(["shop", "dp_1 --gcp-id-token", "dp_1 --completed --unfinished"])(
  "replay --deployment %s is wrong usage",
  async (words) => {
    const { run } = await serve({});

    expect((await run(`replay --deployment ${words}`)).exitCode).toBe(2);
  },
);

test("a replay that gets status 413 advises on the proxy's request size", async () => {
  const { run, url } = await serve({ "GET /discover": new Refusal(413, "<html>") });

  expect((await run(`replay --deployment ${url} --use-http1.1`)).noted).toContain("request size");
});

test.each([
  "replay --deployment dp_1 --extra-header Authorization:secret",
  "replay --deployment URL --extra-header Authorization:secret=b",
  "deployments register URL --yes --extra-header Authorization:secret=b",
  "deployments register URL --yes --extra-header Authorization=secret\u0001",
])("%j is wrong usage, and does not print the value", async (words) => {
  const { run, url } = await serve({
    "GET /deployments": { deployments: [] },
    "GET /services": { services: [] },
  });

  const { exitCode, noted } = await run(words.replace("URL", url));

  expect([exitCode, noted]).toEqual([2, expect.stringContaining("--extra-header")]);
  expect(noted).not.toContain("secret");
});

test("a replay fails with the ids that the node has not found", async () => {
  const { run } = await serve({
    "POST /stet/replay": { ...REPORT, unknown_invocations: ["inv_2"] },
  });

  const { exitCode, noted } = await run("replay --deployment dp_1 --invocation inv_1 inv_2");

  expect([exitCode, noted]).toEqual([4, expect.stringContaining("not checked: inv_2")]);
});

test.each([
  ["--service Cart Idle", 0, "0 of 0"],
  ["--service Cart Crat", 4, "no service Crat"],
  ["--invocation inv_1", 1, "NOT checked: 1 of the named calls"],
  ["--invocation inv_1 nonsense", 4, "not checked: nonsense"],
])("a local replay with %s exits with %d", async (words, code, text) => {
  const manifest = { services: [{ name: "Cart", handlers: [] }] } as never;
  const target = new ReplayTarget(manifest, () => Promise.reject(new Error("No call is expected")));
  const open = vi.spyOn(ReplayTarget, "open").mockResolvedValue(target);
  onTestFinished(() => open.mockRestore());
  const { run, url } = await serve({
    "GET /services": { services: [{ name: "Idle" }] },
    "GET /deployments": { deployments: [] },
    "GET /stet/deployments/needs": { needs: [] },
    "SELECT id, target_service_name AS service": [{ id: "inv_1", service: "Cart" }],
    SELECT: [],
  });

  const { exitCode, noted } = await run(`replay --deployment ${url} ${words}`);

  expect([exitCode, noted]).toEqual([code, expect.stringContaining(text)]);
});
