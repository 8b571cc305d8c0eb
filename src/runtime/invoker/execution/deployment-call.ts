import { revealHeaders, withDefaultHeaders } from "#base/secret";
import { urlPath } from "#base/url-path";
import {
  type InvocationId,
  type InvocationTarget,
  type RefusedPermits,
  traceHeadersOf,
} from "#core/model/index";
import {
  ATTEMPT_HEADER,
  ATTEMPT_START_HEADER,
  FAILED_ATTEMPTS_HEADER,
  HEARTBEAT_HEADER,
  INGRESS_URL_HEADER,
  invocationContentType,
  KEEP_ALIVE_HEADER,
  LOST_ATTEMPTS_HEADER,
  REFUSED_PERMITS_HEADER,
} from "#core/service-protocol/index";
import { type ResolvedDeployment, revealUri } from "#runtime/schema/index";
import type { InvokerOptions } from "../invoker-options.ts";
import { deploymentPath } from "../transport/deployment-target.ts";
import type { TransportRequest } from "../transport/transport.ts";

type RequestOptions = Pick<
  InvokerOptions,
  "clusterName" | "identity" | "headers" | "ingress" | "heartbeatTokenOf"
>;
type HeaderField = readonly [name: string, value: string];

interface CachedDeployment {
  readonly deployment: ResolvedDeployment;
  /** Headers by protocol version. The transport caches their encoding by the array's identity. */
  readonly headers: Map<number, readonly HeaderField[]>;
  /** Request paths by service, then by handler. */
  readonly paths: Map<string, Map<string, string>>;
}

/** The parts of a request that differ from attempt to attempt. */
export interface AttemptRequestInfo {
  readonly deployment: ResolvedDeployment;
  readonly version: number;
  readonly invocationId: InvocationId;
  readonly target: InvocationTarget;
  readonly traceParent: string | undefined;
  /** The attempt's number, from 1 on. */
  readonly number: number;
  readonly nowMs: number;
  /** Without it, the libraries count all attempts, and send no `JobFailure`. */
  readonly failedCount?: number | undefined;
  readonly isOfLibrary?: boolean;
  readonly lostCount?: number;
  readonly isPatient?: boolean;
  readonly whenSendable?: TransportRequest["whenSendable"];
  readonly refusedPermits?: RefusedPermits | undefined;
}

/** Builds the requests that start attempts. */
export class AttemptRequestBuilder {
  readonly #options: RequestOptions;
  /** An update of a deployment creates a new object, and so gets a new entry. */
  readonly #cache = new WeakMap<ResolvedDeployment, CachedDeployment>();

  constructor(options: RequestOptions) {
    this.#options = options;
  }

  /** Builds the request of one attempt. Throws `TransportError` if the URI cannot be used. */
  requestOf(info: AttemptRequestInfo): TransportRequest {
    const cached = this.#lookUp(info.deployment);
    const { service, handler, key } = info.target;
    const headers: HeaderField[] = [["x-restate-invocation-id", info.invocationId]];
    if (key !== undefined) headers.push(["x-restate-service-key", encodeKey(key)]);
    const { identity } = this.#options;
    if (identity !== undefined)
      headers.push(...identity.headersFor(suffixOf(service, handler), key));
    const { traceParent } = info;
    if (traceParent !== undefined) headers.push(...traceHeadersOf(traceParent));
    if (!info.deployment.isBuiltIn) headers.push([ATTEMPT_START_HEADER, `${info.nowMs}`]);
    const isRetry = info.number > 1 && !info.deployment.isBuiltIn;
    if (isRetry) headers.push([ATTEMPT_HEADER, `${info.number}`]);
    if ((isRetry || info.isOfLibrary) && info.failedCount !== undefined)
      headers.push([FAILED_ATTEMPTS_HEADER, `${info.failedCount}`]);
    if (info.lostCount) headers.push([LOST_ATTEMPTS_HEADER, `${info.lostCount}`]);
    if (info.refusedPermits)
      headers.push([REFUSED_PERMITS_HEADER, printRefusal(info.refusedPermits)]);
    return {
      method: "POST",
      path: pathOf(cached, service, handler),
      staticHeaders: this.#staticHeaders(cached, info.version),
      headers,
      isPatient: info.isPatient,
      whenSendable: info.whenSendable,
    };
  }

  #lookUp(deployment: ResolvedDeployment): CachedDeployment {
    const cached = this.#cache.get(deployment);
    if (cached !== undefined) return cached;
    const fresh: CachedDeployment = {
      deployment,
      headers: new Map(),
      paths: new Map(),
    };
    this.#cache.set(deployment, fresh);
    return fresh;
  }

  #staticHeaders(cached: CachedDeployment, version: number): readonly HeaderField[] {
    const known = cached.headers.get(version);
    if (known !== undefined) return known;
    const contentType = invocationContentType(version);
    const own: readonly HeaderField[] = [
      ["content-type", contentType],
      ["accept", contentType],
      ["x-restate-cluster-name", this.#options.clusterName],
      ...revealHeaders(cached.deployment.additionalHeaders),
    ];
    const { deployment } = cached;
    // Omit the default headers for built-in deployments. Those deliver events to third parties, and
    // the headers may hold secrets.
    const headers = deployment.isBuiltIn ? own : this.#withDefaults(own, deployment);
    cached.headers.set(version, headers);
    return headers;
  }

  /** Adds the configured headers, and then those for steps, unless their names are taken. */
  #withDefaults(
    own: readonly HeaderField[],
    { id, lambda }: ResolvedDeployment,
  ): readonly HeaderField[] {
    const headers = [...withDefaultHeaders(own, this.#options.headers)];
    const add = (name: string, value: string | undefined): void => {
      if (value !== undefined && !headers.some(([each]) => each === name))
        headers.push([name, value]);
    };
    add(INGRESS_URL_HEADER, this.#options.ingress?.url());
    add(HEARTBEAT_HEADER, this.#options.heartbeatTokenOf?.(id));
    if (lambda === undefined) add(KEEP_ALIVE_HEADER, "1");
    return headers;
  }
}

function pathOf(cached: CachedDeployment, service: string, handler: string): string {
  let paths = cached.paths.get(service);
  if (paths === undefined) {
    paths = new Map();
    cached.paths.set(service, paths);
  }
  const known = paths.get(handler);
  if (known !== undefined) return known;
  const path = deploymentPath(revealUri(cached.deployment), suffixOf(service, handler));
  paths.set(handler, path);
  return path;
}

function suffixOf(service: string, handler: string): string {
  return urlPath`/invoke/${service}/${handler}`;
}

function encodeKey(key: string): string {
  return encodeURIComponent(key.toWellFormed());
}

/** A permit's name ends in a number that is unique in its journal. Headers take only ASCII. */
function printRefusal({ names, failure: { message, metadata = [] } }: RefusedPermits): string {
  const permits = names.map((name) => Number(name.slice(name.lastIndexOf(".") + 1)));
  const json = JSON.stringify({ permits, message, metadata: Object.fromEntries(metadata) });
  return json.replace(/[^ -~]/g, (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
