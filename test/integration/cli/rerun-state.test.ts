// Reruns that keep steps which have used the state, in a scope of a node that encrypts it.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const NAMES = ["Eager", "Lazy"];
/** `setLater` holds its key until this resolves. */
let gate = Promise.withResolvers<void>();

const services = NAMES.map((name) =>
  restate.object({
    name,
    options: { enableLazyState: name === "Lazy" },
    handlers: {
      set: async (context: restate.ObjectContext, to: number) => context.set("balance", to),
      setLater: async (context: restate.ObjectContext, to: number) => {
        await context.run("wait", () => gate.promise);
        context.set("balance", to);
      },
      withdraw: async (context: restate.ObjectContext, amount: number) => {
        const balance = (await context.get<number>("balance")) ?? 0;
        // These steps make the journal long, so that it is read in pieces.
        const notes = context.key.startsWith("long") ? 3 : 0;
        for (let i = 0; i < notes; i++) await context.run("note", () => "x".repeat(600_000));
        if (await context.run("pay", () => false)) context.set("balance", balance - amount);
      },
      get: (context: restate.ObjectContext) => context.get<number>("balance"),
    },
  }),
);

let folder: string;
let deployment: Http2Server;
let node: NodeProcess;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "rerun-test-"));
  const file = join(folder, "master.key");
  writeFileSync(file, randomBytes(32).toString("base64"));
  deployment = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  await once(deployment.listen(0, "127.0.0.1"), "listening");
  const settings = { ENCRYPTION__MASTER_KEY_FILE: file, DEFAULT_NUM_PARTITIONS: "1" };
  node = await NodeProcess.start({ settings });
  await json(`deployments register http://127.0.0.1:${(deployment.address() as AddressInfo).port}`);
}, 120_000);

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
  rmSync(folder, { recursive: true, force: true });
});

const stet = (words: string) =>
  runCommand(`${words} --yes`, { variables: { RESTATE_ADMIN_URL: node.admin } });

async function json(words: string): Promise<{ readonly id: string; readonly result?: unknown }> {
  const { exitCode, printed, noted } = await stet(`${words} --json`);
  expect(exitCode, `${printed}${noted}`).toBe(0);
  return JSON.parse(printed);
}

describe.for(NAMES)("with %s state, a rerun that keeps a read", (name) => {
  const call = (words: string) => json(`call ${name}/${words} --scope bank`);
  const balanceOf = async (key: string) => (await call(`${key}/get`)).result;

  /** The words that repeat a withdrawal of 10, which has read a balance of 20. */
  async function withdrawal(key: string): Promise<string> {
    await call(`${key}/set 20`);
    const { id } = await call(`${key}/withdraw 10`);
    return `invocations rerun ${id} --step pay --result true`;
  }

  test("runs while the value is the same, also if it was written again", async () => {
    const rerun = await withdrawal("same");
    await call("same/set 20");
    await json(`call ${name}/same/set 100 --scope other`);

    await json(rerun);

    expect(await balanceOf("same")).toBe(10);
  });

  test("is refused after a change, unless it is forced", async () => {
    const rerun = await withdrawal("changed");
    await call("changed/set 100");

    const { exitCode, noted } = await stet(rerun);

    expect(noted).toContain('"balance" was 20, and is now 100');
    expect([exitCode, await balanceOf("changed")]).toEqual([1, 100]);
    await json(`${rerun} --force`);
    expect(await balanceOf("changed")).toBe(10);
  });

  if (name === "Lazy") return;

  test.for([
    { key: "queued100", to: 100, balance: 100, ending: /\[409\].*state changed.*balance/ },
    { key: "queued20", to: 20, balance: 10, ending: /"completion_result": "success"/ },
    { key: "long100", to: 100, balance: 100, ending: /\[409\].*state changed.*balance/ },
    { key: "long20", to: 20, balance: 10, ending: /"completion_result": "success"/ },
  ])(
    "behind a call that sets $key to $to leaves $balance",
    async ({ key, to, balance, ending }) => {
      const rerun = await withdrawal(key);
      gate = Promise.withResolvers();
      await call(`${key}/setLater ${to} --send`);
      const { id } = await json(rerun);

      gate.resolve();

      expect(await balanceOf(key)).toBe(balance);
      await eventually(async () => {
        expect((await stet(`invocations describe ${id} --json`)).printed).toMatch(ending);
      });
    },
  );
});
