// Long steps in hosts that cut a silent response, with their default settings: `make long-steps`.
import { globSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { skipWhen } from "#fixtures/skip";
import { StetProcess } from "#fixtures/stet-process";
import { register } from "../jobs/ways-to-serve.ts";
import { startNginx } from "./nginx.ts";

const APP = join(import.meta.dirname, "apps/slow-app.js");
const BUN = join(import.meta.dirname, "../../../.build/bun/node_modules/@oven/*/bin/bun");
const WHEN_ASKED = skipWhen(process.env["LONG_STEPS"] !== "1", "make long-steps runs it");

let node: NodeProcess;
const processes: StetProcess[] = [];

describe("a long job runs once, with and without a step", WHEN_ASKED, () => {
  beforeAll(async () => {
    node = await NodeProcess.start();
  });
  afterAll(async () => {
    await Promise.all(processes.map((each) => each.end("SIGKILL")));
    await node?.dispose();
  });

  test.concurrent.each([
    ["Express", "behind nginx", 70],
    ["Hono", "behind nginx", 70],
    ["Bun", "alone", 15],
  ])("on %s %s, for %i s", { timeout: 240_000 }, async (name, place, seconds) => {
    const [port = 0, proxyPort = 0] = await findFreePorts(2);
    const [program = "bun"] = name === "Bun" ? globSync(BUN).sort() : [process.execPath];
    const environment = { STET_DEV: "1", DO_NOT_TRACK: "1" };
    const app = new StetProcess([APP, name, `${port}`], { command: [program], environment });
    processes.push(app);
    if (place !== "alone")
      processes.push(startNginx(node.folder, proxyPort, `http://127.0.0.1:${port}`));
    await eventually(() =>
      register(node, `http://127.0.0.1:${place === "alone" ? port : proxyPort}`, true),
    );
    const request = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: `${seconds}`,
    };

    const calls = ["step", "code"].map(async (handler) =>
      (await fetch(`${node.ingress}/${name}/${handler}`, request)).json(),
    );

    expect(await Promise.all(calls)).toEqual(["done", "done"]);
    expect(app.output.match(/starts/g)).toHaveLength(2);
  });
});
