// First programs move from the original to Stet, and go on as if they had stayed. Servers,
// handlers and the command have their default settings. The tests continue each other.
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { ask, type Server, sql } from "./customers.ts";
import { DAY_MS, Effects, serveExamples } from "./examples.ts";

const effects = new Effects();
const closers: (() => unknown)[] = [];
let source: NodeProcess;
let target: NodeProcess;
let delayed: unknown[];

beforeAll(async () => {
  const start = async (name: "original" | "stet") => {
    const node = await NodeProcess.start({ target: name });
    closers.push(() => node.dispose());
    return node;
  };
  [source, target] = await Promise.all([start("original"), start("stet")]);
  const { uri, close } = await serveExamples(effects);
  closers.push(close);
  await ask("POST", `${source.admin}/deployments`, { uri });
});

afterAll(async () => {
  for (const close of closers) await close();
});

function stet(...words: string[]): StetProcess {
  const started = new StetProcess([...words, "--admin", target.admin], { folder: source.folder });
  closers.push(() => started.end("SIGKILL"));
  return started;
}

async function expectEnd(command: StetProcess, exitCode: number): Promise<string> {
  expect(await command.whenEnded(), command.output).toBe(exitCode);
  return command.output;
}

/** The calls that wait for their time, with the days between their creation and that time. */
async function delayedOn(server: Server) {
  const rows: Record<"id" | "target" | "created_at" | "scheduled_start_at", string>[] = await sql(
    server,
    "SELECT * FROM sys_invocation WHERE status = 'scheduled' ORDER BY scheduled_start_at",
  );
  return rows.map(({ id, target, created_at, scheduled_start_at }) => {
    const dueMs = Date.parse(scheduled_start_at);
    return { id, target, dueMs, days: Math.round((dueMs - Date.parse(created_at)) / DAY_MS) };
  });
}

test("the examples run on the original", async () => {
  const { ingress } = source;
  await ask("POST", `${ingress}/Jobs/echo/send?delay=1d`, "tomorrow");
  await ask("POST", `${ingress}/Jobs/echo/send?delay=30d`, "next month");
  await ask("POST", `${ingress}/Chat/ada/say/send?delay=365d`, "next year");
  await ask("POST", `${ingress}/Cron/june/create`, 160 * DAY_MS);
  await ask("POST", `${ingress}/Subscription/ada/charge`);

  await expect
    .poll(() => delayedOn(source))
    .toMatchObject([1, 30, 30, 160, 365].map((days) => ({ days })));
  delayed = await delayedOn(source);
});

test("delayed calls keep their times, and none runs at the release", async () => {
  await expectEnd(stet("import", "--from", source.admin, "--yes"), 0);
  await expectEnd(stet("cluster", "release", "--yes"), 0);
  await ask("POST", `${target.ingress}/Chat/ada/say`, "now");

  expect(await delayedOn(target)).toEqual(delayed);
  expect(effects.all.map(({ name }) => name)).toEqual(["charge ada", "now"]);
});
