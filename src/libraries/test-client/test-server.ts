/// <reference lib="esnext.disposable" preserve="true" />
import { once } from "node:events";
import { createServer, type Http2Session } from "node:http2";
import type { AddressInfo } from "node:net";
import { createEndpointHandler, type Duration } from "@restatedev/restate-sdk";
import { errorMessage } from "#base/error-message";
import { printDuration, refuseUnknown } from "#libraries/handlers/checks";
import { withoutReplayStops } from "#libraries/serve/replay-log";
import type { TestRules } from "./rules.ts";
import { type ServerProcess, startServerProcess } from "./server-process.ts";

type EndpointOptions = Parameters<typeof createEndpointHandler>[0];

export interface TestServerOptions {
  /** The services, objects and workflows to test. They run in this process. */
  readonly services: EndpointOptions["services"];
  /** Further options of the SDK's endpoint, such as `logger`. */
  readonly endpoint?: Omit<EndpointOptions, "services">;
  /** Server settings by the names of their environment variables, such as `STET_LOG_FILTER`. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The path of a rules file, such as `rules.toml`. Its rules win over those of the code. */
  readonly rulesFile?: string;
  /** Replays a handler from its journal after each wait, so that nondeterministic code fails. */
  readonly alwaysReplay?: boolean;
  /** Lets a call fail with the first failure of its handler. */
  readonly disableRetries?: boolean;
}

/** A server that keeps its data in memory, and whose time the test controls. */
export interface TestServer extends AsyncDisposable {
  /** The URL of the ingress, for calls and streams. */
  readonly ingress: string;
  /** The URL of the admin API. */
  readonly admin: string;
  /** Moves the server's time by `{ days: 30 }` or `"30d"`, or to its `"next-timer"`. */
  advance(duration: Duration | string): Promise<void>;
  /** Replaces the test's rules. They win over those of the code and the file. */
  setRules(rules: TestRules): Promise<void>;
  /** Empties the server, and removes the test's rules. Its addresses and services stay. */
  reset(): Promise<void>;
  /**
   * Runs a scenario once, and again for each step of its handlers, which is interrupted. Each run
   * has an empty server. If a run fails, the error names the step.
   */
  everyCrash(scenario: () => unknown): Promise<void>;
  /** Ends the server and the services. Until then, they keep this process alive. */
  stop(): Promise<void>;
}

const HOST = "127.0.0.1";

/** Serves the services on a free port, and starts `stet test-server` from the PATH for them. */
export async function startTestServer(options: TestServerOptions): Promise<TestServer> {
  const { services, endpoint, settings = {}, rulesFile, ...switches } = options;
  const { alwaysReplay, disableRetries, ...others } = switches;
  const known = "services, endpoint, settings, rulesFile, alwaysReplay, disableRetries";
  refuseUnknown(others, "startTestServer", known);
  const logger = withoutReplayStops(endpoint?.logger);
  const deployment = await serve({ ...endpoint, services, logger } as EndpointOptions);
  const server = await startServerProcess([
    `--deployment=${deployment.url}`,
    ...Object.entries(settings).map(([name, value]) => `--setting=${name}=${value}`),
    ...(rulesFile === undefined ? [] : [`--rules-file=${rulesFile}`]),
    ...(alwaysReplay ? ["--always-replay"] : []),
    ...(disableRetries ? ["--disable-retries"] : []),
  ]).catch((error: unknown) => {
    deployment.close();
    throw error;
  });
  const stop = (): Promise<void> => server.stop().finally(deployment.close);
  return {
    ingress: server.ingress,
    admin: server.admin,
    async advance(duration) {
      const advance = typeof duration === "string" ? duration : printDuration(duration, "The time");
      await control(server, "time", { advance });
    },
    setRules: (rules) => control(server, "rules", { rules }),
    reset: () => control(server, "reset", {}),
    everyCrash: (scenario) => everyCrash(server, scenario),
    stop,
    [Symbol.asyncDispose]: stop,
  };
}

async function serve(options: EndpointOptions) {
  const sessions = new Set<Http2Session>();
  const server = createServer(createEndpointHandler(options)).on("session", (session) => {
    sessions.add(session.once("close", () => sessions.delete(session)));
  });
  await once(server.listen(0, HOST), "listening");
  return {
    url: `http://${HOST}:${(server.address() as AddressInfo).port}`,
    close(): void {
      server.close();
      for (const session of sessions) session.destroy();
    },
  };
}

async function everyCrash(server: ServerProcess, scenario: () => unknown): Promise<void> {
  await control(server, "reset", {});
  await scenario();
  const { steps = [] } = await send(server, "faults", {});
  if (steps.length === 0) throw new Error("The scenario of everyCrash has run no handler");
  for (const [interrupt, step] of steps.entries()) {
    await control(server, "reset", {});
    await control(server, "faults", { interrupt });
    try {
      await scenario();
    } catch (cause) {
      const place = `Interrupted at step ${interrupt}, which in the first run was: ${step}`;
      throw new Error(`${place}\n${errorMessage(cause)}`, { cause });
    }
  }
}

async function control(server: ServerProcess, path: string, request: object): Promise<void> {
  await send(server, path, { method: "POST", body: JSON.stringify(request) });
}

async function send(server: ServerProcess, path: string, request: RequestInit) {
  const response = await fetch(`${server.control}/${path}`, request).catch((cause: unknown) => {
    throw new Error("The test server does not answer. Has it been stopped?", { cause });
  });
  const answer = (await response.json()) as { message?: string; steps?: readonly string[] };
  if (!response.ok) throw new Error(answer.message);
  return answer;
}
