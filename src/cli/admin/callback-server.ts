import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { OperatorError } from "../operator/operator-error.ts";

type Query = Readonly<Record<string, string>>;

/** A local HTTP server that waits for an identity provider to redirect the browser back. */
export interface LoginCallbackServer {
  /** The base URL that replaces the admin API's address in the redirect. */
  readonly address: string;
  /**
   * Waits for the browser, passes its query parameters to `finish`, and shows the outcome in the
   * browser.
   */
  answer<T>(finish: (query: Query) => Promise<T>): Promise<T>;
  close(): void;
}

const PATH = "/stet/access/callback";
const WAIT_MS_MAX = 600_000;

/**
 * Starts the server on 127.0.0.1 that receives the browser's redirect after a sign-in.
 * @throws OperatorError if the port is in use
 */
export async function startLoginCallbackServer(port: number): Promise<LoginCallbackServer> {
  const { promise, resolve, reject } = Promise.withResolvers<{
    readonly query: Query;
    readonly response: ServerResponse;
  }>();
  // The timeout may fire before `answer` awaits the promise. Avoid an unhandled rejection.
  promise.catch(() => undefined);
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://localhost");
    if (pathname === PATH) resolve({ query: Object.fromEntries(searchParams), response });
    else response.writeHead(404).end();
  });
  const timer = setTimeout(() => {
    reject(new OperatorError("SIGN_IN_FAILED", "No browser has come back within 10 minutes"));
  }, WAIT_MS_MAX);
  server.listen(port, "127.0.0.1");
  await once(server, "listening").catch((cause: Error) => {
    clearTimeout(timer);
    throw new OperatorError("USAGE", `Cannot listen on port ${port}: ${cause.message}`, { cause });
  });
  return {
    address: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    async answer(finish) {
      const { query, response } = await promise;
      const tell = (text: string): void => {
        response.writeHead(200, { "content-type": "text/plain; charset=utf-8" });
        response.end(`${text}\n`);
      };
      try {
        const finished = await finish(query);
        tell("You are signed in. Go back to the terminal.");
        return finished;
      } catch (error) {
        tell((error as Error).message);
        throw error;
      }
    },
    close() {
      clearTimeout(timer);
      server.close();
      server.closeIdleConnections();
    },
  };
}
