// A command whose `-e` does not name the server in use must not change that server.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { resolveAdminAddress } from "#cli/admin/admin-address";
import { startAdmin } from "./fake-admin.ts";

const OVERRIDDEN = "RESTATE_ADMIN_URL or RESTATE_HOST overrides the address of the environment";

/** Runs a command while the variable names a server, and the configuration has three sections. */
async function run(words: string, more = {}) {
  const admin = await startAdmin({ "GET /": { services: [], deployments: [] } });
  const folder = mkdtempSync(join(tmpdir(), "stet-cli-"));
  onTestFinished(() => {
    admin.close();
    rmSync(folder, { recursive: true });
  });
  const sections = [
    '[staging]\nadmin_base_url = "http://staging.invalid"\nbearer_token = "of-staging"',
    `[same]\nadmin_base_url = "${admin.url}/"`,
    '[token]\nbearer_token = "only-a-token"',
  ];
  writeFileSync(join(folder, "config.toml"), sections.join("\n"));
  const variables = { RESTATE_ADMIN_URL: admin.url, RESTATE_CLI_CONFIG_HOME: folder };
  const outcome = await admin.run(words.replace("URL", admin.url), { ...variables, ...more });
  return { ...outcome, asked: admin.asked };
}

test.each([
  ["invocations kill service:Shop -e staging --yes", `${OVERRIDDEN} "staging"`],
  ["invocations kill service:Shop -e local --yes", `${OVERRIDDEN} "local"`],
  ["nodes remove n2 -e staging --yes", `${OVERRIDDEN} "staging"`],
  ["invocations kill service:Shop -e stagign --yes", 'the environment "stagign", which'],
  ["invocations kill service:Shop -europe --yes", "put -- between the options and the filter"],
  ["invocations kill service:Shop -europe -e same --yes", 'the environment "urope", which'],
  ["invocations kill service:Shop -yellow", 'the environment "llow", which'],
  ["invocations purge ended -ended-sinse:1h --admin URL -y", '"nded-sinse:1h", which'],
])("%s sends no request", async (words, problem) => {
  const { exitCode, noted, asked } = await run(words);

  expect(noted).toContain(problem);
  expect([exitCode, asked]).toEqual([2, []]);
});

test.each(["", "-e same", "-etoken", "-e staging -e same", "-e staging --admin URL"])(
  "a change with the options '%s' reaches the server",
  async (options) => {
    const { noted, asked } = await run(`invocations kill service:Shop --yes ${options}`.trim());

    expect(noted).not.toMatch(/environment|--address/);
    expect(asked).not.toEqual([]);
  },
);

test("a command that only reads still follows the variable, and warns", async () => {
  const { exitCode, noted } = await run("services list -e staging");

  expect(noted).toContain(`Warning: ${OVERRIDDEN} "staging"`);
  expect(exitCode).toBe(0);
});

test("without any address, a negated word gets the same advice", async () => {
  const { noted } = await run("invocations kill Shop -europe -y", { RESTATE_ADMIN_URL: "" });

  expect(noted).toContain("put -- between the options and the filter");
});

test.each([
  ["invocations kill service:Shop -y", { RESTATE_ENVIRONMENT: "staging" }, OVERRIDDEN],
  ["nodes remove n2 -e same --address http://drill.invalid -y", {}, "ignores --address"],
])("%s with %j warns, and goes on as in earlier releases", async (words, variables, warning) => {
  const { noted, asked } = await run(words, variables);

  expect(noted).toContain(warning);
  expect(asked).not.toEqual([]);
});

test.each([
  [{}, { RESTATE_ENVIRONMENT: "local" }, 1],
  [{}, {}, 0],
  [{}, { RESTATE_ENVIRONMENT: "local", RESTATE_ADMIN_URL: "http://localhost:9070" }, 0],
  [{ environment: "local" }, { RESTATE_ENVIRONMENT: "local" }, 0],
  [{ admin: "http://drill.invalid" }, { RESTATE_ENVIRONMENT: "local" }, 0],
])("with the flags %j and the variables %j, there are %i warnings", (flags, more, count) => {
  const variables = { RESTATE_ADMIN_URL: "http://other.invalid", RESTATE_CLI_CONFIG_HOME: "none" };
  const warnings: string[] = [];

  resolveAdminAddress(flags, { ...variables, ...more }, (text) => warnings.push(text));

  expect(warnings).toEqual(Array(count).fill(expect.stringContaining(OVERRIDDEN)));
});

test("the local environment is the same under each of its addresses", () => {
  const variables = { RESTATE_ADMIN_URL: "http://127.0.0.1:9070", RESTATE_CLI_CONFIG_HOME: "none" };

  expect(resolveAdminAddress({ environment: "local" }, variables).mismatch).toBeUndefined();
});
