import { createServer, type ServerOptions } from "node:http2";
import process from "node:process";
import { createEndpointHandler } from "@restatedev/restate-sdk";
import { serveParent } from "./services.ts";

type Services = Parameters<typeof createEndpointHandler>[0]["services"];

/** With Node's default of 10 MB, a session refuses streams while it holds a few documents. */
export const LARGE_SESSIONS = { maxSessionMemory: 1_000 };

/** Serves handlers of the official SDK on the port that the command line names. */
export function serveSdk(services: Services, options: ServerOptions = {}): void {
  const port = Number(process.argv[2]);
  const server = createServer(options, createEndpointHandler({ services, logger: () => {} }));
  server.on("sessionError", () => {});
  server.listen(port, "127.0.0.1", () => serveParent(port));
}
