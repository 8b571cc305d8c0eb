/** Serves the same services in each way that the library for TypeScript has. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { delimiter, join } from "node:path";
import process from "node:process";
import { vi } from "vitest";
import type { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { expressRoute, type MountOptions } from "#libraries/mount/index";
import { serve } from "#libraries/serve/index";
import { startTestServer } from "#libraries/test-client/index";
import { TestServer } from "#libraries/testing/index";

export const DIAL_IN_SECRET = "open sesame";
const logger = () => undefined;

export interface Site {
  readonly ingress: string;
  readonly admin: string;
  stop(): unknown;
}

type Way = (services: MountOptions["services"], node: NodeProcess) => Promise<Site>;

export async function register({ admin }: NodeProcess, uri: string, usesHttp1: boolean) {
  const body = JSON.stringify({ uri, use_http_11: usesHttp1 });
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${admin}/deployments`, { method: "POST", headers, body });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

/** The caller undoes the changes to the environment. */
export const WAYS: Readonly<Record<string, Way>> = {
  async mount(services, node) {
    vi.stubEnv("STET_DEV", "1");
    const route = expressRoute({ services, logger });
    const server = createServer((request, response) =>
      route(request, response, () => response.destroy()),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    await register(node, `http://127.0.0.1:${(server.address() as AddressInfo).port}`, true);
    const stop = () => server.close().closeAllConnections();
    return { ingress: node.ingress, admin: node.admin, stop };
  },
  async serve(services, node) {
    const worker = await serve({ services, logger, port: 0, handleSignals: false });
    await register(node, worker.address, false);
    return { ingress: node.ingress, admin: node.admin, stop: worker.close };
  },
  async connect(services, { ingress, admin }) {
    const worker = await serve({ services, logger, port: 0, handleSignals: false });
    const to = ["--to", ingress, "--admin", admin, "--secret", DIAL_IN_SECRET];
    const connection = new StetProcess(["connect", worker.address, "--name", "jobs", ...to]);
    await connection.whenSaid("serve as");
    return { ingress, admin, stop: () => connection.end("SIGKILL").then(worker.close) };
  },
  startTestServer(services) {
    const commands = join(import.meta.dirname, "../../../node_modules/.bin");
    vi.stubEnv("PATH", [commands, process.env["PATH"]].join(delimiter));
    const settings = { STET_LOG_FILTER: "error" };
    return startTestServer({ services, endpoint: { logger }, settings });
  },
  async TestServer(services) {
    const server = await TestServer.start({ services, logger });
    return {
      ingress: server.baseUrl(),
      admin: server.adminAPIBaseUrl(),
      stop: () => server.stop(),
    };
  },
};
