// The mounts in real frameworks, behind a node that signs.
// Needs `make build python-tools mount-apps`.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import type { Server } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { signingVariables } from "#fixtures/closed-service";
import { NodeProcess } from "#fixtures/node-process";
import { type AppName, COMMANDS, post, startApp, startProxy } from "./web-app.ts";

const WAIT = { timeout: 50_000, interval: 100 };

let node: NodeProcess;
let folder: string;
let keys: object;
let lastCheck: Promise<unknown> = Promise.resolve();

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "stet-mount-"));
  const { REQUEST_IDENTITY_KEYS, ...settings } = signingVariables(folder);
  keys = { REQUEST_IDENTITY_KEYS };
  node = await NodeProcess.start({ settings });
});

afterAll(async () => {
  await node?.dispose();
  rmSync(folder, { recursive: true });
});

const register = (url: string) =>
  post(`${node.admin}/deployments`, { uri: `${url}/api/stet`, use_http_11: true });

/** The tests take turns, since a node runs only two checks at once. */
function checkReplay(url: string) {
  const run = () =>
    post(`${node.admin}/stet/replay`, {
      uri: `${url}/api/stet`,
      use_http_11: true,
      unfinished: false,
    });
  lastCheck = lastCheck.then(run, run);
  return lastCheck;
}

/** Checks that a step is recorded while another runs, and that a dropped connection aborts that. */
async function expectStreamingAndAbort(name: AppName, app: { output: string }, proxy: Server) {
  const { invocationId } = await post(`${node.ingress}/${name}/hang/send`);
  const query = `select entry_type from sys_journal where id = '${invocationId}'`;
  await vi.waitFor(async () => {
    const { rows } = await post(`${node.admin}/query`, { query });
    expect(rows).toContainEqual({ entry_type: "Notification: Run" });
  }, WAIT);
  expect(app.output).not.toContain("step aborted");
  await fetch(`${node.admin}/invocations/${invocationId}/kill`, { method: "PATCH" });
  proxy.closeAllConnections();
  await vi.waitFor(() => expect(app.output).toContain("step aborted"), WAIT);
}

// One test has all of this, because starting an app takes most of its CPU time.
test.concurrent.each(Object.keys(COMMANDS) as AppName[])(
  "%s runs signed calls with large journals behind a proxy, and refuses others",
  async (name) => {
    using app = await startApp(name, folder, { ...keys, STET_DEV: "1" });
    using proxy = await startProxy(app.url);
    await register(proxy.url);

    expect(await post(`${node.ingress}/${name}/grow`, [1, 5])).toBe(6e6);
    if (name.startsWith("Django")) expect(await post(`${node.ingress}/${name}/query`)).toBe(true);
    expect(app.output).not.toMatch(/\[stet]|\[restate]/);
    await expectStreamingAndAbort(name, app, proxy.server);
    const calls = name.startsWith("Django") ? 3 : 2;
    expect(await checkReplay(proxy.url)).toMatchObject({ calls, failures: 0 });

    expect((await fetch(`${app.url}/api/stet/discover`)).status).toBe(401);
    const unsigned = { method: "POST", body: new Uint8Array(1e6) };
    expect((await fetch(`${app.url}/api/stet/invoke/${name}/grow`, unsigned)).status).toBe(401);
    if (name === "Express" || name === "Hono") {
      await expect(post(`${app.url}/parsed/invoke/a/b`, [])).rejects.toThrow(
        "Put the mount before",
      );
    }
    expect(await (await fetch(app.url)).text()).toBe("home");
    expect(app.output).not.toMatch(/Traceback|Warning|mismatch|\n +at /);
    app.child.kill("SIGTERM");
    await once(app.child, "exit");
  },
);

test.concurrent.each<AppName>(["Express", "DjangoRunserver"])(
  "%s without keys tells the node the remedy, and serves its other routes",
  async (name) => {
    using app = await startApp(name, folder, {});

    await expect(register(app.url)).rejects.toThrow("Set REQUEST_IDENTITY_KEYS");

    expect(await (await fetch(app.url)).text()).toBe("home");
    expect(app.output.match(/Set REQUEST_IDENTITY_KEYS/g)).toHaveLength(1);
  },
);
