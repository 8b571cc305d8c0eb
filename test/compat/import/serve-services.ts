import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";

type Services = Parameters<typeof restate.createEndpointHandler>[0]["services"];

/** Serves a deployment on loopback. Closing it also ends the connections of both servers. */
export async function serveServices(services: Services, onAttempt: () => void = () => {}) {
  const server = createServer(restate.createEndpointHandler({ services, logger: () => undefined }));
  server.on("request", ({ url }) => void (url.includes("/invoke/") && onAttempt()));
  const sessions = new Set<{ destroy(): void }>();
  server.on("session", (session) => sessions.add(session));
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    uri: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close() {
      server.close();
      for (const session of sessions) session.destroy();
    },
  };
}
