/** Serves handlers to frameworks that use `Request` and `Response`. It imports none of them. */
// biome-ignore-all lint/suspicious/noConsole: a web app collects its logs from the console
import {
  createEndpointHandler,
  type FetchEndpointOptions,
  type LoggerTransport,
} from "@restatedev/restate-sdk/fetch";
import { checkDurations } from "#libraries/client/duration-checks";
import { ENDPOINT_OPTIONS, warnOfUnknown } from "#libraries/client/options";
import { readIdentityKeys } from "#libraries/serve/identity-keys";
import { withoutReplayStops } from "#libraries/serve/replay-log";
import { readBound, withBound } from "./app-bound.ts";
import { type Route, respondLive } from "./live-response.ts";

/** A mount takes the options of the SDK's `createEndpointHandler`. */
export interface MountOptions extends Omit<FetchEndpointOptions, "identityKeys"> {
  /** The nodes' public keys. The default is `REQUEST_IDENTITY_KEYS`, separated by commas. */
  readonly identityKeys?: readonly string[];
  /**
   * How many calls run at a time, in all processes of the app together. The default is 8, and
   * `Infinity` sets no bound. A call that sleeps or awaits another one does not count.
   */
  readonly concurrency?: number;
}

const NO_KEYS =
  "This app cannot check Stet's signatures. Set REQUEST_IDENTITY_KEYS to the publickeyv1_… that " +
  "your nodes log at their start. In development, set STET_DEV=1, without NODE_ENV=production";
const UNSIGNED =
  "This app takes unsigned requests, so anybody who reaches it can run its handlers. " +
  "In production, set REQUEST_IDENTITY_KEYS";
/** A hot reload loads this module again, so the process remembers the warning on `globalThis`. */
const HAS_WARNED = Symbol.for("stet.mount.hasWarnedOfUnsigned");
/** The first follows each hot reload. The second follows the node's test for open endpoints. */
const ROUTINE_WARNING = /^Accepting requests without|missing header: x-restate-signature-scheme/;

/** In `app/api/stet/[...path]/route.ts`: `export const { GET, POST } = nextRoute({ services })`. */
export function nextRoute(options: MountOptions): { GET: Route; POST: Route } {
  const route = createRoute(options);
  return { GET: route, POST: route };
}

/** Mount it with `app.all("/api/stet/*", honoRoute({ services }))`. */
export function honoRoute(
  options: MountOptions,
): (context: { req: { raw: Request } }) => Promise<Response> {
  const route = createRoute(options);
  return (context) => route(context.req.raw);
}

/** The route reads its keys at the first request, since a build loads it without them. */
export function createRoute(options: MountOptions): Route {
  if (!Array.isArray(options?.services)) {
    throw new TypeError("A mount needs a list of services: { services: [greeter] }");
  }
  warnOfUnknown(options, "A mount", `${ENDPOINT_OPTIONS}, concurrency`);
  checkDurations(options.defaultServiceOptions, "A mount");
  const bound = readBound(options.concurrency);
  let endpoint: Route | undefined;
  return async (request) => {
    if (request.bodyUsed) return refuseUsedBody();
    endpoint ??= createEndpoint(options);
    const response = await respondLive(endpoint, request, options.bidirectional === true);
    const isManifest = response.headers.get("content-type")?.includes("endpointmanifest");
    return isManifest ? withBound(response, bound) : response;
  };
}

export function refuseUsedBody(): Response {
  const message = "A middleware has read the body of Stet's request. Put the mount before it";
  return Response.json({ code: "MOUNT_BODY_USED", message }, { status: 500 });
}

function createEndpoint(options: MountOptions): Route {
  const { REQUEST_IDENTITY_KEYS, NODE_ENV, STET_DEV, RESTATE_LOGGING } = process.env;
  // A `.env` with STET_DEV may reach production, where Next.js loads it too.
  const isDevelopment =
    NODE_ENV === "development" || (STET_DEV === "1" && NODE_ENV !== "production");
  const logger = withoutReplayStops(options.logger ?? (RESTATE_LOGGING ? undefined : logQuietly));
  try {
    const identityKeys = readIdentityKeys(options.identityKeys, REQUEST_IDENTITY_KEYS);
    if (identityKeys === undefined && !isDevelopment) throw new TypeError(NO_KEYS);
    if (identityKeys === undefined) warnOfUnsignedRequests();
    return createEndpointHandler({ ...options, identityKeys, logger } as FetchEndpointOptions);
  } catch (error) {
    const { message } = error as Error;
    console.error(`[stet] ${message}`);
    return async (request) => {
      // A server may reset a connection with an unread body, and the node would miss the remedy.
      await request.body?.pipeTo(new WritableStream()).catch(() => {});
      return Response.json({ code: "MOUNT_NOT_CONFIGURED", message }, { status: 503 });
    };
  }
}

function warnOfUnsignedRequests(): void {
  if (Reflect.get(globalThis, HAS_WARNED) === true) return;
  Reflect.set(globalThis, HAS_WARNED, true);
  console.warn(`[stet] ${UNSIGNED}`);
}

/** The SDK would log two lines for each step, since each is an attempt of its own. */
const logQuietly: LoggerTransport = ({ source, level, replaying, context }, message, ...rest) => {
  const isShown = level === "warn" || level === "error" || (level === "info" && source === "USER");
  if (replaying || !isShown) return;
  if (source === "SYSTEM" && ROUTINE_WARNING.test(message)) return;
  const call = context ? `[${context.invocationTarget}][${context.invocationId}]` : "";
  console[level]("%s", `[stet]${call}`, message, ...rest);
};
