/** A tenant's access to the ingress: typed calls and sends, lists of objects, and budgets. */

import type {
  Duration,
  ServiceDefinition,
  VirtualObjectDefinition,
  WorkflowDefinition,
} from "@restatedev/restate-sdk/fetch";
import { joinPathSegments, urlPath } from "#base/url-path";
import { type Budget, type BudgetJson, lowestBudget } from "#libraries/client/budget";
import { delayOf, durationMs, UNITS } from "#libraries/client/duration";
import type { ListPage } from "#libraries/client/object-lists";
import { warn, warnOfUnknown } from "#libraries/client/options";
import type { ListOptions, ValuesOf } from "#libraries/handlers/lists";
import type { StetError } from "./errors.ts";
import { type IngressOptions, type IngressRequester, requesterOf } from "./ingress.ts";
import { type Invocation, invocationOf, isError, type WaitOptions } from "./invocation.ts";
import { RetryAge } from "./retry-age.ts";

export interface ConnectOptions extends IngressOptions {
  /** The scope of all calls, lists and budgets. Leave it out for services without tenants. */
  readonly tenant?: string | undefined;
}

export interface CallOptions extends WaitOptions {
  /** By default, each call gets a random one, which its retries share. */
  readonly idempotencyKey?: string | undefined;
}

export interface SendOptions extends CallOptions {
  /** Starts the handler after this time, such as `{ minutes: 5 }`. */
  readonly delay?: Duration | undefined;
  /** Starts the handler at this time, or immediately if it has passed. */
  readonly at?: Date | undefined;
}

/** A call that is durable. It is plain data, so a backend can pass it to a page. */
export interface Sent<Output = unknown> {
  invocationId: string;
  /** Carries the type of the result to `invocation`. It has no value. */
  readonly "~output"?: Output;
}

type Named = { readonly name: string };
type HandlersOf<Definition> = Definition extends
  | ServiceDefinition<string, infer Handlers>
  | VirtualObjectDefinition<string, infer Handlers>
  | WorkflowDefinition<string, infer Handlers>
  ? Handlers
  : never;
type Inputs<Given extends unknown[], Options> = Given extends []
  ? [input?: undefined, options?: Options]
  : [] extends Given
    ? [input?: Given[0], options?: Options]
    : [input: Given[0], options?: Options];
type Methods<Handlers, Sends> = {
  readonly [Name in keyof Handlers & string]: Handlers[Name] extends (
    context: never,
    ...input: infer Given
  ) => Promise<infer Output>
    ? Sends extends true
      ? (...input: Inputs<Given, SendOptions>) => Promise<Sent<Output>>
      : (...input: Inputs<Given, CallOptions>) => Promise<Output>
    : never;
};
type Finders<Handlers> = {
  readonly [Name in keyof Handlers & string]: Handlers[Name] extends (
    ...input: never
  ) => Promise<infer Output>
    ? (idempotencyKey: string) => Invocation<Output>
    : never;
};
type ResultOf<Definition> =
  HandlersOf<Definition> extends { run(...input: never): Promise<infer Output> } ? Output : unknown;

/** The handlers of one service, object or workflow. */
export interface Handlers<Definition> {
  /** Each method calls its handler, and returns the result. */
  readonly call: Methods<HandlersOf<Definition>, false>;
  /** Each method returns as soon as the call is durable. */
  readonly send: Methods<HandlersOf<Definition>, true>;
  /** Each method selects the call of its handler that has this idempotency key. */
  readonly find: Finders<HandlersOf<Definition>>;
}

export interface Objects<Definition> {
  /** Selects the object with this key. */
  get(key: string): Handlers<Definition>;
  /** Returns a page of the tenant's objects. Their definition needs an `index`. */
  list(
    query?: Omit<ListOptions<ValuesOf<Definition>>, "scope" | "allScopes">,
  ): Promise<ListPage<ValuesOf<Definition>>>;
}

export interface Workflows<Definition> extends Objects<Definition> {
  /** Selects the workflow with this key. It runs once, and a second start joins the first. */
  get(key: string): Handlers<Definition> & Invocation<ResultOf<Definition>>;
}

/** Its requests are repeated for two minutes while Stet is unreachable. They throw `StetError`. */
export interface Client {
  service<Definition extends Named>(name: Definition["name"]): Handlers<Definition>;
  objects<Definition extends Named>(name: Definition["name"]): Objects<Definition>;
  workflows<Definition extends Named>(name: Definition["name"]): Workflows<Definition>;
  /** Selects a call by the result of its `send`, or by its id. */
  invocation<Output = unknown>(sent: Sent<Output> | string): Invocation<Output>;
  /** Returns a client that starts and reaches only the calls of this tenant. */
  tenant(name: string): Client;
  /** Returns the tenant's budget of a limit in a unit, or undefined. Of several, the lowest. */
  budget(limit: string, unit: string): Promise<Budget | undefined>;
}

/** It checks nothing until the first request, so a module can call it at import. */
export function connect(options: ConnectOptions = {}): Client {
  warnOfUnknown(options, "connect", "url, token, tenant");
  return clientOf(requesterOf(options), options.tenant);
}

/** A service, object or workflow, as one tenant reaches it. */
interface Target {
  readonly request: IngressRequester;
  readonly tenant: string | undefined;
  readonly names: readonly [service: string] | readonly [service: string, key: string];
  readonly isWorkflow?: boolean;
}

function clientOf(request: IngressRequester, tenant: string | undefined): Client {
  const listOf =
    (name: string) =>
    async (json: { readonly where?: object } = {}) => {
      // JSON would drop such a condition, and the list would have more objects than intended.
      if (Object.values(json.where ?? {}).includes(undefined)) {
        throw new TypeError("A condition of the list is undefined");
      }
      const scope = tenant === undefined ? "" : urlPath`/@${requireText(tenant, "tenant")}`;
      return request<never>(`/stet.objects${scope}${urlPath`/${name}`}`, { method: "POST", json });
    };
  return {
    tenant: (name) => clientOf(request, requireText(name, "tenant")),
    service: (name) => handlersOf({ request, tenant, names: [name] }) as never,
    objects: (name) => ({
      get: (key) => handlersOf({ request, tenant, names: [name, key] }) as never,
      list: listOf(name),
    }),
    workflows: (name) => ({
      get(key) {
        const target: Target = {
          request,
          tenant,
          names: [name, requireText(key, "key")],
          isWorkflow: true,
        };
        return { ...handlersOf(target), ...runOf(target) } as never;
      },
      list: listOf(name),
    }),
    invocation: (sent) =>
      invocationOf(async (verb, options) => {
        const id = requireText(typeof sent === "string" ? sent : sent?.invocationId, "id");
        const method = verb === "cancel" ? "POST" : "GET";
        return request(pathOf(tenant, verb, id), { method, ...options });
      }),
    async budget(limit, unit) {
      if (tenant === undefined) throw new TypeError("A budget needs the option tenant of connect");
      const path = urlPath`/stet.limits/@${requireText(tenant, "tenant")}/${limit}`;
      const { budgets } = await request<{ budgets: BudgetJson[] }>(path, { method: "GET" });
      return lowestBudget(budgets, unit);
    },
  };
}

function handlersOf(target: Target): object {
  return {
    call: proxy(invokerOf(target, "call")),
    send: proxy(invokerOf(target, "send")),
    find: proxy((handler, given) => {
      const [service, key] = target.names.map(String);
      const idempotencyKey = requireText(keyText(given), "idempotency key");
      const name = { target: "idempotentInvocation", service, key, handler, idempotencyKey };
      return invocationNamed(target, name);
    }),
  };
}

type Invoke = (handler: string, input: unknown, options: SendOptions) => unknown;

function invokerOf(target: Target, verb: "call" | "send"): Invoke {
  const known = verb === "send" ? "idempotencyKey, delay, at, signal" : "idempotencyKey, signal";
  return async (handler, json, options) => {
    const { signal, idempotencyKey, delay, at } = options;
    // Another queue's option for a time or a key starts the job early, or twice.
    warnOfUnknown(options, `A ${verb}`, known);
    const query = delayQuery(delayOf({ at, delay }));
    const path = pathOf(target.tenant, verb, ...target.names, handler) + query;
    const mayTakeLong = verb === "call";
    const post = (headers: Record<string, string>) =>
      target.request(path, {
        method: "POST",
        headers,
        json,
        signal,
        mayTakeLong,
        age: new RetryAge(),
      });
    const key = readIdempotencyKey(idempotencyKey);
    if (key !== undefined) return post({ "idempotency-key": key });
    // The run of a workflow takes no idempotency key, since its own key identifies it.
    const startRun = () =>
      post({}).catch((error: unknown) => {
        // This request may itself have started the workflow, in a try whose answer was lost.
        if (!isError(error, 409, "the workflow method was already invoked")) throw error;
        return runOf(target).attach({ signal });
      });
    if (target.isWorkflow && handler === "run") return startRun();
    return post({ "idempotency-key": randomKey() }).catch((error: unknown) => {
      // `objects` can name a workflow too, and other SDKs allow other names than `run`.
      const isRun = isError(error, 400, "cannot use the idempotency key with workflow");
      if (isRun && (error as StetError).kind === "refused") return startRun();
      throw error;
    });
  };
}

function runOf(target: Target) {
  const [workflowName, workflowKey] = target.names;
  return invocationNamed(target, { target: "workflow", workflowName, workflowKey });
}

function invocationNamed({ request, tenant }: Target, name: object) {
  return invocationOf(async (verb, options) => {
    const scope = tenant === undefined ? undefined : requireText(tenant, "tenant");
    const json = { ...name, scope };
    return request(`/restate/${verb}`, { method: "POST", json, ...options });
  });
}

function pathOf(tenant: string | undefined, ...segments: string[]): string {
  const scope = tenant === undefined ? [] : ["scope", requireText(tenant, "tenant")];
  return `/restate/${joinPathSegments([...scope, ...segments])}`;
}

/** A delay that is computed from a time in the past starts the handler at once. */
function delayQuery(delay: Duration | undefined): string {
  if (delay === undefined) return "";
  const hasUnits = UNITS.some((unit) => typeof delay?.[unit] === "number");
  const ms = hasUnits ? Math.ceil(durationMs(delay)) : Number.NaN;
  if (Number.isSafeInteger(ms)) return ms > 0 ? `?delay=${ms}ms` : "";
  throw new TypeError("delay must be a duration such as { minutes: 5 }. For a time, use at");
}

/** A failed lookup of a tenant must not give a client that reaches other data. */
function requireText(value: unknown, name: string): string {
  if (typeof value === "string" && value !== "") return value;
  throw new TypeError(`The ${name} is empty or not a string. Check where it comes from`);
}

/** All calls whose key is "" or null would be one call, and get the result of the first. */
function keyText(key: unknown): string | undefined {
  const text = String(key ?? "").trim();
  return Number.isNaN(key) || /^(\[object \w+\])?$/.test(text) ? undefined : text;
}

function readIdempotencyKey(key: unknown): string | undefined {
  const text = keyText(key);
  // The key travels in a header.
  if (/[^\t -~]/.test(`${text}`)) throw new TypeError("idempotencyKey must be printable ASCII");
  if (key === undefined || text !== undefined) return text;
  const given = String(key).trim();
  warn(`The idempotencyKey is "${given}", so this call gets a new one. Check where it comes from`);
  return undefined;
}

/** It has no method `then`, so that an async function can return it. */
function proxy(invoke: Invoke): object {
  const get = (_: object, name: string | symbol) =>
    typeof name === "string" && name !== "then"
      ? (input: unknown, options: CallOptions = {}) => invoke(name, input, options)
      : undefined;
  return new Proxy({}, { get });
}

/** Pages without TLS have no `crypto.randomUUID`. */
function randomKey(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}
