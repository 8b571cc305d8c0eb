// Rules of a test server, as tests and commands write and read them.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const folder = mkdtempSync(join(tmpdir(), "stet-rules-"));
let asked = 0;
const model = restate.service({ name: "Model", handlers: { ask: async () => void asked++ } });
let server: TestServer;
beforeAll(async () => {
  server = await TestServer.start({
    services: [model],
    logger: () => undefined,
    rules: { ai: { concurrency: 2, rates: ["5/60s"] } },
  });
});
afterAll(async () => {
  await server.stop();
  rmSync(folder, { recursive: true });
});

const stet = (words: string) =>
  runCommand(`rules ${words}`, { variables: { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() } });

test("commands change what they name, and an export applies without a change", async () => {
  await stet("set ai --budget 9tokens/day --budget 3/1h --time-zone Europe/Berlin");
  await stet("set ai/* --weight 3 --max-waiting 0 --max-wait 5s");
  await stet("set ai/* --unset max-wait");
  await stet("disable ai");
  const { printed: list } = await stet("list");
  expect(list).toMatch(/ai +2 +yes +rate 5\/1m, budget 9tokens\/1d and 3\/1h, time-zone Europe/);
  expect(list).toMatch(/ai\/\* +unlimited +no +weight 3, max-waiting 0$/m);

  const file = join(folder, "rules.toml");
  const { printed: exported } = await stet("export");
  writeFileSync(file, exported);
  expect((await stet(`apply ${file}`)).printed).toMatch(/ai\/\* +changed +set\s+1 rule is as/);
  expect((await stet(`apply ${file}`)).printed).toContain("2 rules are as declared");

  writeFileSync(file, 'set = "test"\n[[rules]]\npattern = "new"\nrates = ["1/1s"]');
  expect((await stet(`apply ${file} --dry-run`)).printed).toMatch(/new +created +-\s+ai +deleted/);
  expect((await stet("export")).printed).toBe(exported);
  writeFileSync(file, '[[rules]]\npattern = "new"\nrate = "1/1s"');
  expect((await stet(`apply ${file}`)).noted).toMatch(/Rule 'new': .*"rate"/);
  expect((await stet("set x --burst 5 --dry-run")).noted).toContain(
    "--burst: the rule has no rate",
  );
});

test("a test replaces its rules, also while time stands still", async () => {
  server.time.stop();
  await server.setRules({ other: { max_wait: "1s" } });
  await expect(server.setRules({ other: { rates: ["0/1s"] } })).rejects.toThrow("never let a call");
  server.time.run();
  expect(JSON.parse((await stet("export --set test --json")).printed)).toEqual({
    set: "test",
    rules: [{ pattern: "other", max_wait: "1s" }],
  });
});

test("a rate holds as soon as it is set, in the time of the test", async () => {
  server.time.stop();
  await server.setRules({ slow: { rates: ["2/1h"], burst: ["2"] } });
  for (let call = 0; call < 3; call++) {
    const url = `${server.baseUrl()}/restate/scope/slow/send/Model/ask`;
    expect((await fetch(url, { method: "POST" })).status).toBe(202);
  }

  await server.time.advance("59m");
  expect(asked).toBe(2);
  await server.time.advance("3m");
  expect(asked).toBe(3);
});
