// What pages and SQL say of a run between the end of its attempt and its applied suspension.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { type Context, createEndpointHandler, service } from "@restatedev/restate-sdk";
import { expect, onTestFinished, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";

/** The moment is short: of so many runs, some are looked at in it. */
const RUNS = 16;

const shop = service({
  name: "Shop",
  handlers: { ask: async (context: Context) => await context.awakeable<string>().promise },
});

async function post<T>(url: string, body: object): Promise<T> {
  const headers = { accept: "application/json", "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  expect(response.ok).toBe(true);
  return (await response.json()) as T;
}

/** Starts a run; resolves with all that is said of it from its wait until it is suspended. */
async function follow({ admin, ingress }: NodeProcess): Promise<readonly string[]> {
  const { invocationId: id } = await post<{ invocationId: string }>(`${ingress}/Shop/ask/send`, {});
  const state = async (): Promise<string> => {
    const response = await fetch(`${admin}/stet/invocations/${id}`);
    return ((await response.json()) as { state: string }).state;
  };
  const status = async (): Promise<string> => {
    const query = `select status from sys_invocation where id = '${id}'`;
    const { rows } = await post<{ rows: [{ status: string }] }>(`${admin}/query`, { query });
    return rows[0].status;
  };
  while ((await state()) !== "waiting") await sleep(10);
  const seen: string[] = [];
  while (seen.at(-1) !== "suspended") seen.push(...(await Promise.all([state(), status()])));
  return seen;
}

test("a run that waits is never shown as queued while it suspends", async () => {
  const deployment = createServer(createEndpointHandler({ services: [shop], logger: () => {} }));
  await once(deployment.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void deployment.close());
  const settings = { WORKER__INVOKER__INACTIVITY_TIMEOUT: "300ms" };
  const node = await NodeProcess.start({ settings });
  onTestFinished(() => node.dispose());
  const { port } = deployment.address() as AddressInfo;
  await post(`${node.admin}/deployments`, { uri: `http://127.0.0.1:${port}` });
  // The first statement loads the engine, which takes longer than a run waits.
  await post(`${node.admin}/query`, { query: "select 1" });

  const seen = await Promise.all(Array.from({ length: RUNS }, () => follow(node)));

  const expected = new Set(["waiting", "running", "suspended"]);
  expect(seen.flat().filter((word) => !expected.has(word))).toEqual([]);
});
