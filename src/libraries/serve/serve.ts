import { createEndpointHandler, type NodeEndpointOptions } from "@restatedev/restate-sdk";
import { checkDurations } from "#libraries/client/duration-checks";
import { ENDPOINT_OPTIONS, warnOfUnknown } from "#libraries/client/options";
import { DrainingServer } from "./draining-server.ts";
import { findFallbackReason } from "./fallback.ts";
import { withoutReplayStops } from "./replay-log.ts";
import { watchCores } from "./sdk-cores.ts";
import { listWarnings, readSettings, type WorkerOptions } from "./settings.ts";
import { report, stopOnSignal } from "./signals.ts";

/** The options of the SDK's `createEndpointHandler`, and those of the server. */
export interface ServeOptions extends Omit<NodeEndpointOptions, "identityKeys">, WorkerOptions {
  /** With false, your program handles the signals: it calls `close`, cleans up, and exits. */
  readonly handleSignals?: boolean;
}

/** A process that serves handlers. */
export interface Worker {
  /** Where it listens, such as `http://127.0.0.1:9080`. */
  readonly address: string;
  /** Drains as SIGTERM does, but does not exit. Resolves to the calls that the timeout cut off. */
  close(): Promise<readonly string[]>;
}

/**
 * Serves handlers over HTTP/2, and resolves when it listens. On SIGTERM or SIGINT, it takes no more
 * calls, waits until running steps are recorded, and ends the process: with 0, or with 1 if
 * `shutdownTimeout` has cut calls off.
 *
 * @throws TypeError if an option or a variable has a wrong value
 * @throws Error with the system's `code` if it cannot listen
 */
export async function serve(options: ServeOptions): Promise<Worker> {
  if (!Array.isArray(options?.services)) {
    throw new TypeError("serve needs a list of services: serve({ services: [greeter] })");
  }
  const own = "port, host, workerName, shutdownTimeout, transport, handleSignals";
  warnOfUnknown(options, "serve", `${ENDPOINT_OPTIONS}, ${own}`);
  checkDurations(options.defaultServiceOptions, "serve");
  const settings = readSettings(options, process.env);
  const { identityKeys, name, shutdownTimeoutMs } = settings;
  const logger = withoutReplayStops(options.logger);
  const handler = createEndpointHandler({
    ...options,
    identityKeys,
    logger,
  } as NodeEndpointOptions);
  const fallbackReason =
    settings.transport === "own" ? await findFallbackReason(handler, process.versions) : undefined;
  const transport = fallbackReason === undefined ? settings.transport : "node";
  if (transport === "own") await watchCores();
  const server = new DrainingServer(handler, { ...settings, transport });
  const { address: host, family, port } = await server.listen();
  const address = `http://${family === "IPv6" ? `[${host}]` : host}:${port}`;

  let closed: Promise<readonly string[]> | undefined;
  const close = () => {
    closed ??= server.drain().finally(forget);
    return closed;
  };
  const stoppable = { shutdownTimeoutMs, openCalls: () => server.openCalls, close };
  const forget = options.handleSignals === false ? undefined : stopOnSignal(stoppable);
  for (const warning of listWarnings(settings, process.env)) report(warning);
  if (fallbackReason !== undefined) report(`Serving with node:http2, since ${fallbackReason}`);
  report(`Worker ${name} listens on ${address}`);
  return { address, close };
}
