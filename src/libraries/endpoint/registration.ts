/** Tells a cluster what handlers serve. */

import { printReports, type ServiceReport } from "#core/api-types/registry";
import type { ProxyRules } from "#platform/outbound/index";
import { createTransport, deploymentPath, fetchOnce, targetOf } from "#runtime/invoker/index";
import type { ServedHandlers } from "./local-handlers.ts";

export interface RegistrationOptions {
  /** URL of the admin API. */
  readonly admin: string;
  /** Address of the handlers, as the nodes call them. */
  readonly uri: string;
  /** For nodes that call them; those that have dialled in are spoken to by themselves. */
  readonly usesHttp1?: boolean;
  /** For an admin API that asks for one. */
  readonly token?: string | undefined;
  /** Whether a proxy leads to the admin API; none does if left out. */
  readonly proxies?: ProxyRules;
  readonly signal: AbortSignal;
}

export type RegistrationResult =
  | { readonly kind: "registered"; readonly isNew: boolean; readonly services: readonly Service[] }
  /** It will not do any better next time. */
  | { readonly kind: "refused"; readonly reason: string }
  | { readonly kind: "failed"; readonly reason: string }
  | { readonly kind: "unreachable"; readonly reason: string };

/** A registered service, as the admin API describes it. */
export interface Service extends ServiceReport {
  readonly name: string;
  readonly ty: "Service" | "VirtualObject" | "Workflow";
  readonly revision: number;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly handlers: readonly { readonly name: string; readonly input_json_schema?: unknown }[];
}

const CREATED = 201;
const FIRST_SERVER_ERROR = 500;
/** Through a proxy; a node asks the handlers meanwhile what they serve. */
const ANSWER_MS_MAX = 60_000;
const ANSWER_BYTES_MAX = 64 * 1024 * 1024;

/** @param isForced whether to take the place of what has the name */
export async function register(
  { admin, uri, usesHttp1, token, proxies, signal }: RegistrationOptions,
  isForced: boolean,
): Promise<RegistrationResult> {
  const request = JSON.stringify({ uri, use_http_11: usesHttp1, force: isForced });
  const headers = {
    "content-type": "application/json",
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
  };
  let response: Response;
  try {
    const isProxied = proxies?.proxyFor(targetOf(admin)) !== undefined;
    response = isProxied
      ? await postThroughProxy(admin, { headers, request }, proxies)
      : await fetch(`${admin}/deployments`, {
          method: "POST",
          headers,
          body: request,
          signal,
        });
  } catch (error) {
    const { cause, message } = error as Error;
    return { kind: "unreachable", reason: cause instanceof Error ? cause.message : message };
  }
  const body = Object(await response.json().catch(() => ({}))) as {
    readonly message?: string;
    readonly services?: readonly Service[];
  };
  if (response.ok) {
    if (!Array.isArray(body.services)) {
      const reason = `something answers with ${response.status}, but not as an admin API`;
      return { kind: "unreachable", reason };
    }
    const isNew = response.status === CREATED || isForced;
    return { kind: "registered", isNew, services: body.services };
  }
  const reason = body.message ?? `${response.status} ${response.statusText}`;
  return { kind: response.status < FIRST_SERVER_ERROR ? "refused" : "failed", reason };
}

/** What is registered at an address, with the newest revisions only; empty if nothing is. */
export async function findRegistered({
  admin,
  uri,
  signal,
}: Pick<RegistrationOptions, "admin" | "uri" | "signal">): Promise<readonly Service[]> {
  const read = async (path: string): Promise<unknown> => {
    const response = await fetch(`${admin}${path}`, { signal });
    return await response.json();
  };
  const [{ deployments }, { services }] = (await Promise.all([
    read("/deployments"),
    read("/services"),
  ])) as [
    { readonly deployments: readonly { readonly id: string; readonly uri?: string }[] },
    { readonly services: readonly (Service & { readonly deployment_id: string })[] },
  ];
  const isThere = deployments.filter((each) => each.uri === new URL(uri).href);
  return services.filter((service) => isThere.some(({ id }) => id === service.deployment_id));
}

interface Registration {
  readonly headers: Readonly<Record<string, string>>;
  /** JSON. */
  readonly request: string;
}

/** @throws Error also if the proxy answers itself, which may refuse all connections to this port */
async function postThroughProxy(
  admin: string,
  { headers: given, request }: Registration,
  proxies: ProxyRules,
): Promise<Response> {
  const transport = createTransport({ uri: admin, protocol: "http1" }, { proxies });
  try {
    const { status, headers, body } = await fetchOnce(transport, {
      method: "POST",
      path: deploymentPath(admin, "/deployments"),
      headers: Object.entries(given),
      body: Buffer.from(request),
      timeoutMs: ANSWER_MS_MAX,
      bodyBytesMax: ANSWER_BYTES_MAX,
    });
    if (headers.get("content-type")?.startsWith("application/json") !== true) {
      throw new Error(`the HTTP proxy answers with status ${status}`);
    }
    return new Response(Buffer.from(body), { status });
  } finally {
    void transport.close();
  }
}

/** How registered handlers differ from those that are served, if these are known; by names. */
export function compareHandlers(
  services: readonly Service[],
  served: ServedHandlers | undefined,
): { readonly missing: readonly string[]; readonly added: readonly string[] } {
  if (served === undefined) return { missing: [], added: [] };
  const registered = new Set(
    services.flatMap(({ name, handlers }) => handlers.map((handler) => `${name}.${handler.name}`)),
  );
  return {
    missing: [...registered].filter((handler) => !served.has(handler)),
    added: [...served.keys()].filter((handler) => !registered.has(handler)),
  };
}

/** Says what the metadata of registered services does, and warns of what has no effect. */
export function tellOfMetadata(
  services: readonly Service[],
  { print, warn }: Readonly<Record<"print" | "warn", (line: string) => void>>,
): void {
  const { inForce, warnings } = printReports(services);
  for (const line of inForce) print(line);
  for (const line of warnings) warn(line);
}

/** `Greeter (revision 2), Counter (revision 1)` */
export function listServices(services: readonly Service[]): string {
  return services.map(({ name, revision }) => `${name} (revision ${revision})`).join(", ");
}
