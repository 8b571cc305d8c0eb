// The commands of "Recover from a bad deploy" run as the manual prints them.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo, Socket } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";
import { exchange } from "#fixtures/webhooks";

const PAGE = readFileSync(new URL("../../../docs/bulk-operations.md", import.meta.url), "utf8");
const GUIDE = PAGE.split("## Recover from a bad deploy")[1]?.split("\n## ")[0] ?? "";

const charges: string[] = [];
let unblocked = Promise.withResolvers<void>();
let node: NodeProcess;

beforeAll(async () => {
  node = await NodeProcess.start({ settings: { DEFAULT_NUM_PARTITIONS: "2" } });
});

afterAll(() => node?.dispose());

/** Registers a deployment, and returns its id and the function that stops its worker. */
async function deploy({ isBad }: { readonly isBad: boolean }) {
  const charge = async (context: restate.Context, order: string) => {
    if (isBad) throw new restate.TerminalError("bad code");
    await context.run("charge", () => void charges.push(order));
  };
  const checkOut = (context: restate.Context, order: string): Promise<void> =>
    context.serviceClient<{ charge: typeof charge }>({ name: "Payments" }).charge(order);
  const ship = async (context: restate.Context, order: string) => {
    await context.run("charge", () => void charges.push(order));
    await context.sleep(3_000);
    return isBad ? "bad" : "good";
  };
  const block = (context: restate.Context) => context.run(() => unblocked.promise);
  const suspending = restate.createServiceHandler({ inactivityTimeout: 100 }, ship);
  const handlers = { charge, checkOut, ship: suspending, block };
  const services = [restate.service({ name: "Payments", handlers })];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket));
  const stop = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(stop);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { id: (await exchange("POST", `${node.admin}/deployments`, { uri })).json.id, stop };
}

/** Runs the guide's first command with this verb that matches `only`. */
async function runPrinted(verb: string, deployment: string, only = /./): Promise<void> {
  const [line = ""] = [...GUIDE.matchAll(new RegExp(`stet (invocations ${verb} [^\`\n]+)`, "g"))]
    .map((found) => found[1] ?? "")
    .filter((each) => only.test(each));
  const words = line.replace("dp_…", deployment).match(/"[^"]*"|\S+/g) ?? [];
  const command = [...words.map((word) => word.replaceAll('"', "")), "--yes"];
  const { exitCode, stderr } = await runBuilt(command, { env: { RESTATE_ADMIN_URL: node.admin } });
  expect(exitCode, stderr).toBe(0);
}

const whenCounted = (show: string, count: number) =>
  eventually(async () => {
    const url = `${node.admin}/stet/invocations?show=${encodeURIComponent(show)}`;
    expect((await exchange("GET", url)).json.invocations).toHaveLength(count);
  });

test("a call that has never reached the bad deployment does not stay paused", async () => {
  const bad = await deploy({ isBad: true });
  bad.stop();
  await exchange("POST", `${node.ingress}/Payments/charge/send`, "unsent");
  await whenCounted(`failing deployment:${bad.id}`, 1);
  // The pause comes first here, since a retry would otherwise reach the good code by itself.
  await runPrinted("pause", bad.id);
  await whenCounted("paused", 1);
  await deploy({ isBad: false });

  await runPrinted("resume", bad.id, /-deployment:/);

  await whenCounted("succeeded", 1);
});

test("a callee that has failed with its caller charges once after the restart", async () => {
  const bad = await deploy({ isBad: true });
  await exchange("POST", `${node.ingress}/Payments/checkOut`, "nested");
  await whenCounted("failed", 2);
  await deploy({ isBad: false });

  await runPrinted("restart-as-new", bad.id);

  await whenCounted("succeeded handler:checkOut", 1);
  await whenCounted("unfinished", 0);
  expect(charges.filter((order) => order === "nested")).toHaveLength(1);
});

test.each(["as printed", "by id"])(
  "a call that wakes behind a full limit moves %s",
  async (how) => {
    unblocked = Promise.withResolvers();
    const stet = async (...words: string[]) => {
      const run = await runBuilt([...words, "--yes"], { env: { RESTATE_ADMIN_URL: node.admin } });
      expect(run.exitCode, run.stderr).toBe(0);
    };
    const send = async (handler: string, order: string) =>
      (await exchange("POST", `${node.ingress}/restate/scope/shop/send/Payments/${handler}`, order))
        .json.invocationId;
    await stet("rules", "set", "shop", "--concurrency", "1");
    const bad = await deploy({ isBad: true });
    const id = await send("ship", how);
    await eventually(() => expect(charges).toContain(how));
    await deploy({ isBad: false });
    await send("block", "");
    await whenCounted("running handler:block", 1);
    await whenCounted(`queued id:${id} deployment:${bad.id} -waits:lock`, 1);
    for (const verb of ["pause", "resume"]) {
      const plan = { verb, show: `id:${id}`, dry_run: true };
      const { json } = await exchange("POST", `${node.admin}/stet/operations`, plan);
      expect(json).toMatchObject({ matching: 1, refusals: [] });
    }

    if (how === "by id") await stet("invocations", "resume", id, "--deployment", "latest");
    else for (const verb of ["pause", "resume"]) await runPrinted(verb, bad.id);
    unblocked.resolve();

    expect((await exchange("GET", `${node.ingress}/restate/attach/${id}`)).json).toBe("good");
    expect(charges.filter((order) => order === how)).toHaveLength(1);
  },
);

test("a rerun without --step says that all steps run again", async () => {
  await deploy({ isBad: true });
  const { json } = await exchange("POST", `${node.ingress}/Payments/charge/send`, "single");
  await whenCounted(`failed id:${json.invocationId}`, 1);

  const words = ["invocations", "rerun", json.invocationId, "--dry-run"];
  const { stdout, stderr } = await runBuilt(words, { env: { RESTATE_ADMIN_URL: node.admin } });

  expect(stdout + stderr).toContain("All of its steps run again");
});
