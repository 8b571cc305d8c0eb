// A node starts with the variables that the test kits of Restate's SDKs give to its container.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { startGreeter } from "#fixtures/sample/greeter";
import { StetProcess } from "#fixtures/stet-process";

const OF_GO_AND_JAVA = {
  RUST_LOG: "warn",
  RESTATE_META__REST_ADDRESS: "0.0.0.0:9070",
  RESTATE_WORKER__INGRESS__BIND_ADDRESS: "0.0.0.0:8080",
};
/** The kit for TypeScript sets only the last three, with the same options as this one. */
const OF_PYTHON = {
  RESTATE_LOG_FILTER: "restate=info",
  RESTATE_BOOTSTRAP_NUM_PARTITIONS: "1",
  RESTATE_DEFAULT_NUM_PARTITIONS: "1",
  RESTATE_SHUTDOWN_TIMEOUT: "10s",
  RESTATE_ROCKSDB_TOTAL_MEMORY_SIZE: "32 MB",
  RESTATE_WORKER__INVOKER__IN_MEMORY_QUEUE_LENGTH_LIMIT: "64",
  RESTATE_WORKER__INVOKER__ABORT_TIMEOUT: "10m",
  RESTATE_WORKER__INVOKER__INACTIVITY_TIMEOUT: "0s",
  RESTATE_DEFAULT_RETRY_POLICY__MAX_ATTEMPTS: "1",
  RESTATE_DEFAULT_RETRY_POLICY__ON_MAX_ATTEMPTS: "kill",
};

function post(url: string, value: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(value) });
}

test.each([
  ["Go and Java", OF_GO_AND_JAVA],
  ["Python and TypeScript", OF_PYTHON],
])("a node serves the kits for %s", async (_, variables) => {
  const folder = mkdtempSync(join(tmpdir(), "stet-test-kit-"));
  const [ingress, admin, own, service = 0] = await findFreePorts(4);
  // These settings stand for the container, which maps the default ports to free ones.
  const ports = {
    STET_BIND_IP: "127.0.0.1",
    STET_BIND_PORT: `${own}`,
    STET_INGRESS__BIND_PORT: `${ingress}`,
    STET_ADMIN__BIND_PORT: `${admin}`,
  };
  const node = new StetProcess(["server"], { folder, environment: { ...variables, ...ports } });
  const stopGreeter = await startGreeter(service, () => {});
  onTestFinished(async () => {
    await node.end("SIGKILL");
    stopGreeter();
    rmSync(folder, { recursive: true });
  });

  // The kits wait for these two paths, and then send each request only once.
  for (const path of [`${admin}/health`, `${ingress}/restate/health`]) {
    const status = () => fetch(`http://127.0.0.1:${path}`).then(({ status }) => status);
    await expect.poll(() => status().catch(() => node.output)).toBe(200);
  }
  const uri = `http://127.0.0.1:${service}`;
  const registered = await post(`http://127.0.0.1:${admin}/deployments`, { uri });
  const added = await post(`http://127.0.0.1:${ingress}/Counter/one/add`, 1);

  expect([registered.status, added.status]).toEqual([201, 200]);
});
