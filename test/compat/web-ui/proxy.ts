/** One address for the pages of one server and the admin API of another. */
import { createServer, request, type Server } from "node:http";
import type { AddressInfo } from "node:net";

/** A proxy that runs. */
export interface PageProxy {
  readonly origin: string;
  close(): void;
}

/** Takes what is below `/ui` from `pages`, and everything else from `api`. */
export async function startProxy(pages: string, api: string): Promise<PageProxy> {
  const server: Server = createServer((incoming, outgoing) => {
    const { url = "/", method, headers } = incoming;
    const target = /^\/ui(?:\/|$)/.test(url) ? pages : api;
    const { host } = new URL(target);
    const passed = request(`${target}${url}`, { method, headers: { ...headers, host } });
    passed.on("response", (answer) => {
      outgoing.writeHead(answer.statusCode ?? 502, answer.headers);
      answer.pipe(outgoing);
    });
    passed.on("error", () => outgoing.destroy());
    outgoing.on("close", () => passed.destroy());
    incoming.pipe(passed);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return {
    origin: `http://127.0.0.1:${port}`,
    close() {
      server.closeAllConnections();
      server.close();
    },
  };
}
