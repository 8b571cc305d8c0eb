// An unset variable in a script never widens what a command or an admin route changes.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { runProgram } from "#cli/program";
import { NodeProcess } from "#fixtures/node-process";
import { createTestProgram } from "../../unit/cli/operator/fake-cluster.ts";

const VERBS = ["kill", "cancel", "pause", "resume", "purge", "restart-as-new"];
const services = ["Shop", "Bank"].map((name) =>
  restate.service({ name, handlers: { run: async () => "done" } }),
);
const endpoint = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
let node: NodeProcess;

beforeAll(async () => {
  await once(endpoint.listen(0, "127.0.0.1"), "listening");
  node = await NodeProcess.start({ settings: { DEFAULT_NUM_PARTITIONS: "1" } });
  await post("/deployments", {
    uri: `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`,
  });
  await Promise.all([schedule("Shop"), schedule("Bank")]);
});
afterAll(async () => {
  await node.dispose();
  endpoint.close();
});

async function schedule(service: string): Promise<string> {
  const answer = await fetch(`${node.ingress}/${service}/run/send?delay=1d`, { method: "POST" });
  return ((await answer.json()) as { invocationId: string }).invocationId;
}

/** Runs words as a shell passes them, with the empty ones of unset variables. */
async function stet(...words: readonly string[]) {
  const variables = { RESTATE_ADMIN_URL: node.admin };
  const { program, exitCode, printed, noted } = createTestProgram({ variables }, words[0]);
  await runProgram(program, [...words, "--yes"]);
  return { exitCode: exitCode(), printed: printed.join("\n"), noted: noted.join("\n") };
}

async function post(path: string, body: object) {
  const answer = await fetch(`${node.admin}${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  return { status: answer.status, text: await answer.text() };
}

async function scheduledCount(): Promise<number> {
  const { printed } = await stet("invocations", "list", "scheduled", "--json");
  return JSON.parse(printed).invocations.length;
}

test.each([
  [["", "scheduled"]],
  [["scheduled", ""]],
  [[" ", "scheduled"]],
  [["\t", "scheduled"]],
  [[",", "scheduled"]],
  [['""', "scheduled"]],
  [['text:""', "scheduled"]],
  [['"none",', "scheduled"]],
  [["service:", "scheduled"]],
  [["service:Shop", ""]],
  [["-service:Shop,", "scheduled"]],
  [['-service:""', "scheduled"]],
  [["-service: ", "scheduled"]],
  [["-", "scheduled"]],
  [["scheduled", "--scope", ""]],
])("the words %j are an error, and change nothing", async (words) => {
  for (const verb of VERBS) {
    expect(await stet("invocations", verb, ...words), verb).toMatchObject({ exitCode: 2 });
  }
  expect(await scheduledCount()).toBe(2);
});

test("the error names the empty argument", async () => {
  const { noted } = await stet("invocations", "kill", "paused", "");

  expect(noted).toMatch(/Argument 2 is empty.*variable/);
});

test.each(['"" scheduled', ", scheduled", 'error:""', "-service:Shop, scheduled"])(
  "a bulk operation on %s is refused",
  async (show) => {
    expect(await post("/stet/operations", { verb: "kill", show, dry_run: true })).toEqual({
      status: 400,
      text: expect.stringContaining("empty"),
    });
  },
);

test.each([
  [" scheduled ", 2],
  ["service:Shop, scheduled", 1],
  ['key:"" scheduled', 0],
  ['-key:"" -step:"" scheduled', 2],
])("a bulk operation on %j, in which nothing empty widens, has %i", async (show, matching) => {
  await scheduledCount();
  const { text } = await post("/stet/operations", { verb: "kill", show, dry_run: true });

  expect(JSON.parse(text)).toMatchObject({ matching });
});

test("an empty word beside ids selects nothing more, and is accepted", async () => {
  const id = await schedule("Shop");

  expect(await stet("invocations", "kill", id, "")).toMatchObject({ exitCode: 0 });
  await expect.poll(scheduledCount).toBe(2);
});

test("an empty set or name pauses no schedule", async () => {
  const created = await stet(..."schedules create daily --call Shop/run --every 1d".split(" "));
  expect(created).toMatchObject({ exitCode: 0 });

  await stet("schedules", "pause", "--set", "");
  await stet("schedules", "pause", "");
  await stet("schedules", "delete", "");

  const { printed } = await stet("schedules", "pause", "--all", "--json");
  expect(JSON.parse(printed).changed).toEqual(["daily"]);
});

test("the name of a service beside other words is a text to search for, with a warning", async () => {
  const warnings = async (word: string) =>
    (await stet("invocations", "resume", word, "paused")).noted.match(/^Warning.*/gm);

  for (const word of ["Shop", "Shop/run", "Shop,other"]) {
    expect(await warnings(word)).toEqual([expect.stringContaining("write service:Shop")]);
  }
  expect(await warnings("service:Shop")).toBeNull();
  expect(await warnings("order-7")).toBeNull();
});

test("a token for an empty prefix comes with a warning", async () => {
  expect((await stet("streams", "share", "", "--prefix")).noted).toContain("for every stream");
  expect((await stet("streams", "share", "@acme/", "--prefix")).noted).toContain("scope acme");
  expect((await stet("streams", "share", "chat/", "--prefix")).noted).not.toContain("Warning");
});

test.each(["--service", "--handler", "--key"])("a list with an empty %s names it", async (flag) => {
  const { exitCode, noted } = await stet("invocations", "list", flag, "");

  expect([exitCode, noted]).toEqual([2, expect.stringContaining(flag)]);
});
