/**
 * Requests for everything that a cluster offers. They are made from its own descriptions, by the
 * names of their fields, so a new route, method or table is asked from the day it is added.
 */
import protobuf from "protobufjs";
import { ALL_ROUTES } from "#api/admin/index";
import { BUILT_IN_METHODS } from "#api/ingress/grpc/built-in-methods";
import { TABLES } from "#api/introspection/catalogue";
import type { Operation } from "#base/operation";
import { EMPTY_MESSAGE, GRPC_WEB } from "#fixtures/grpc-web-status";
import ingress from "#proto/ingress.json" with { type: "json" };
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import {
  kafkaOf,
  type MarkedCluster,
  OF_SCHEDULE,
  streamOf,
  type Tenant,
} from "./marked-cluster.ts";

export interface Request {
  readonly operation: Pick<Operation, "port" | "name" | "access">;
  readonly method: string;
  readonly path: string;
  readonly body?: string | Uint8Array | undefined;
  readonly headers?: Readonly<Record<string, string>>;
}

interface Schema {
  readonly properties?: Readonly<Record<string, unknown>>;
  readonly items?: Schema;
}

/** What `/openapi` says. */
export type Paths = Readonly<Record<string, Readonly<Record<string, Described>>>>;

interface Described {
  readonly operationId: string;
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
  readonly requestBody?: { readonly content: Record<string, { readonly schema?: Schema }> };
}

type Values = Readonly<Record<string, unknown>>;

/** Values for fields of these names, wherever they are. Other fields are left out. */
function valuesFor({ names, tokens }: MarkedCluster, owner: Tenant, id: string): Values {
  const { service, scope, key, payload } = owner;
  const { deployment, subscription, uri, brokers } = names;
  return {
    ...{ service, scope, key, object_key: key, handler: "put", input: payload, name: "hook" },
    ...{ invocation_id: id, invocation: id, invocation_ids: [id], ids: [id], id, index: 0 },
    ...{ deployment, deployment_ids: [deployment], subscription, uri, cursor: "oldest" },
    ...{ call: `${service}/${key}/put`, cron: "0 0 1 1 *", json: OF_SCHEDULE, set: "hook" },
    ...{ schedules: [], new_state: {}, verb: "pause", options: {}, to: "earliest", serde: "json" },
    ...{ properties: kafkaOf(brokers), roles: ["reader"], link: "invocations", pattern: "none" },
    ...{ fingerprint: "hook", vqueue_id: "hook", provider: "company", import: "hook" },
    ...{ token: tokens.get("spare"), address: "http://127.0.0.1", device_code: "none" },
  };
}

/** What a route needs instead, or in more than one way. */
function casesOf(
  { documents, names }: MarkedCluster,
  owner: Tenant,
): Readonly<Record<string, readonly Values[]>> {
  const { service, scope, key, payload } = owner;
  const { candidate, withdrawn } = names;
  return {
    list_invocations: ["", `contains:${payload.slice(0, 7)}`, "waiting"].map((show) => ({
      show,
      about: true,
    })),
    // Each page has the cursor of the next.
    list_objects: [{ limit: 1 }, { limit: 1, scope: undefined }, { prefix: key.slice(0, 2) }],
    find_objects: [
      { limit: 1, cursor: undefined },
      { scope: undefined, cursor: undefined },
    ],
    list_streams: [{ limit: 1 }, { limit: 1, scope: undefined }, { scope: undefined }],
    ...Object.fromEntries(
      ["view_stream", "read_stream", "delete_stream"].map((name) => [
        name,
        [{ stream: encodeURIComponent(streamOf(owner)) }],
      ]),
    ),
    get_state_value: [{ name: "value" }],
    get_step_input: [{ index: 1 }, { index: 4 }],
    get_step_result: [{ index: 2 }, { index: 3 }],
    "metadata.get": documents.map((name) => ({ name })),
    "contracts.show": [{ service }],
    "keys.destroy": [{ scope }],
    watch_changes: [{}, { invocation: undefined }],
    complete_wait: [{ step: 1, value: payload }],
    backfill_schedule: [{ start: "2020-01-01T00:00:00Z", end: "2020-01-02T00:00:00Z" }],
    set_event_rule: [{ destination: "hook" }],
    put_rule_set: [{ rules: [{ pattern: "spare", rates: ["500/1m"] }] }],
    open_limit: [{ level: "spare" }],
    give_budget_back: [{ level: "spare" }],
    create_subscription: [{ id: undefined, source: "kafka://hook/a", sink: "service://Shop/put" }],
    create_join_token: [{ node: "node-2" }],
    create_certificate: [{ request: "none" }],
    create_stream_token: [{ name: key }, { name: undefined, prefix: key }],
    create_link: [
      { action: "result", key: undefined, scope: undefined },
      { action: "result", invocation: undefined, workflow: "ShopFlow" },
    ],
    get_release: [{ deployment: candidate }, { deployment: withdrawn }],
    change_release: [{ deployment: candidate, percent: 1 }],
    promote_release: [{ deployment: candidate }],
    roll_back_release: [{ deployment: withdrawn }],
    move_back_invocations: [{ deployment: withdrawn }],
    advance_import: [{ stage: "copying" }],
    import_deployment: [{ created_at_ms: 0, services: [] }],
    compare_imported_rows: [{ rows: [] }],
    revoke_token: [{ name: "spare" }],
    forget_revocations: [{ older_than: "400d" }],
  };
}

/** One or more for each route of the admin API. */
export function adminRequests(cluster: MarkedCluster, paths: Paths, owner: Tenant): Request[] {
  const operations = new Map(ALL_ROUTES.map(({ operation }) => [operation.name, operation]));
  return Object.entries(paths).flatMap(([pattern, methods]) =>
    Object.entries(methods).flatMap(([method, described]) => {
      const operation = operations.get(described.operationId) as Operation;
      const cases = casesOf(cluster, owner)[operation.name] ?? [{}];
      return [owner.waiting, owner.ended].flatMap((id) =>
        cases.map((own) => {
          const values = { ...valuesFor(cluster, owner, id), ...own };
          const path = pathOf(pattern, described, values);
          // The services for tools do not describe their fields.
          const isOfTool = pattern.startsWith("/stet/cluster/");
          const body = isOfTool ? JSON.stringify(own) : bodyOf(described, values);
          return { operation, method: method.toUpperCase(), path, body };
        }),
      );
    }),
  );
}

function pathOf(pattern: string, { parameters = [] }: Described, values: Values): string {
  const path = pattern.replaceAll(/\{(\w+)\}/g, (_, name: string) => {
    if (values[name] === undefined) throw new Error(`Give valuesFor a ${name}, for ${pattern}`);
    return `${values[name]}`;
  });
  const query = parameters
    .filter((each) => each.in === "query" && values[each.name] !== undefined)
    .map(({ name }) => `${name}=${encodeURIComponent(`${values[name]}`)}`);
  return query.length === 0 ? path : `${path}?${query.join("&")}`;
}

function bodyOf({ requestBody }: Described, values: Values): string | undefined {
  const fill = ({ items, properties = {} }: Schema = {}): unknown =>
    items === undefined
      ? Object.fromEntries(Object.keys(properties).map((name) => [name, values[name]]))
      : [fill(items)];
  return requestBody && JSON.stringify(fill(requestBody.content["application/json"]?.schema));
}

/** Each table as a whole in both formats, and by the names of a tenant, which takes another way. */
export function sqlRequests({ service, key, ended }: Tenant): Request[] {
  const operation = { port: "admin", name: "query", access: "read-payloads" } as const;
  const known: Values = { id: ended, service_name: service, service_key: key };
  const ask = (query: string, accept = "application/json"): Request => {
    const body = JSON.stringify({ query });
    return { operation, method: "POST", path: "/query", body, headers: { accept } };
  };
  return [...TABLES].flatMap(([table, { columns }]) => {
    const all = `SELECT * FROM ${table}`;
    const conditions = columns
      .filter(({ name }) => known[name] !== undefined)
      .map(({ name }) => `${name} = '${known[name]}'`);
    const some = conditions.length === 0 ? [] : [ask(`${all} WHERE ${conditions.join(" AND ")}`)];
    return [ask(all), ask(all, "application/vnd.apache.arrow.stream"), ...some];
  });
}

const INGRESS = protobuf.Root.fromJSON(ingress as protobuf.INamespace);
const LIST_SERVICES = frameOf(Uint8Array.of(0x3a, 0));

/** Each method of gRPC, and the routes of the ingress. */
export function ingressRequests(owner: Tenant): Request[] {
  const { service, scope, key, payload, ended: id } = owner;
  const target = { service, scope, key, handler: "put" };
  const call = { target, input: { data: Buffer.from(JSON.stringify(payload)) } };
  const named = { invocation_id: id, invocation: { invocation_id: id } };
  const promise = { workflow: { workflow: "ShopFlow", key, scope }, name: "value" };
  const fields = { ...call, ...named, call, record: { call }, promise, name: "value" };
  const cases: Readonly<Record<string, Values>> = {
    PeekPromise: promise,
    FollowChanges: { cursor: "oldest" },
  };
  const methods = INGRESS.lookupService("stet.ingress.v1.Ingress").methods;
  const overGrpc = [...BUILT_IN_METHODS].map(([path, { operation }]): Request => {
    const name = path.startsWith("/stet.ingress.") ? (path.split("/")[2] ?? "") : "";
    const type = methods[name] && INGRESS.lookupType(`v1.${methods[name].requestType}`);
    const body = type && frameOf(type.encode(type.fromObject(cases[name] ?? fields)).finish());
    const other = operation === INGRESS_OPERATIONS.reflect ? LIST_SERVICES : EMPTY_MESSAGE;
    const headers = { "content-type": GRPC_WEB };
    return { operation, method: "POST", path, body: body ?? other, headers };
  });
  const overHttp = (["attach", "output", "status"] as const).map((name) => {
    return { operation: INGRESS_OPERATIONS[name], method: "GET", path: `/restate/${name}/${id}` };
  });
  const health = { operation: INGRESS_OPERATIONS.health, method: "GET", path: "/restate/health" };
  const path = `/stet.objects/@${scope}/${service}?limit=1`;
  const list = { operation: INGRESS_OPERATIONS.find_objects, method: "GET", path };
  const budgets = ["", "/model"].map((limit) => {
    const own = `/stet.limits/@${scope}${limit}`;
    return { operation: INGRESS_OPERATIONS.read_budgets, method: "GET", path: own };
  });
  return [...overGrpc, ...overHttp, health, list, ...budgets];
}

function frameOf(message: Uint8Array): Buffer {
  const frame = Buffer.concat([EMPTY_MESSAGE, message]);
  frame.writeUInt32BE(message.length, 1);
  return frame;
}
