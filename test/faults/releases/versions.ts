/** Versions of one application for the official SDK. Each call returns the name of its version. */
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";

export interface Version {
  readonly uri: string;
  /** Every attempt fails while this is set. */
  isFailing: boolean;
  /** The invocations of which it has seen an attempt. */
  readonly seen: Set<string>;
  close(): void;
}

export async function serveVersion(name: string, host = "127.0.0.1"): Promise<Version> {
  const which = async (context: restate.Context): Promise<string> => {
    version.seen.add(context.request().id);
    if (version.isFailing) throw new Error(`${name} is broken`);
    return name;
  };
  const retryPolicy = { initialInterval: 50, maxInterval: 500, maxAttempts: 10_000 };
  const services = [
    restate.service({ name: "Shop", handlers: { which }, options: { retryPolicy } }),
    restate.object({ name: "Cart", handlers: { which }, options: { retryPolicy } }),
    restate.service({
      name: "Stuck",
      handlers: { fail: (_context: restate.Context) => Promise.reject(new Error("out of stock")) },
      options: { retryPolicy: { maxAttempts: 1, onMaxAttempts: "pause" } },
    }),
  ];
  const server = createServer(restate.createEndpointHandler({ services, logger: () => undefined }));
  await once(server.listen(0, host), "listening");
  const version: Version = {
    uri: `http://${host}:${(server.address() as AddressInfo).port}`,
    isFailing: false,
    seen: new Set(),
    close: () => void server.close(),
  };
  return version;
}
