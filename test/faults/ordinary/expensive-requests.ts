/** What costs a node the most, for each route that needs no token or only that of a reader. */
import { gzipSync } from "node:zlib";
import { BODY_SIZE_LIMITS } from "#api/admin/body-size";
import { ALL_ROUTES } from "#api/admin/index";
import { GRPC_WEB } from "#fixtures/grpc-web-status";
import { mayUseOperation } from "#security/permissions/roles";
import type { MuchData } from "./much-data.ts";

export interface ExpensiveRequest {
  readonly name: string;
  readonly method: string;
  readonly path: string;
  readonly body?: string | Uint8Array | undefined;
  /** Set for requests to the ingress. */
  readonly ingressHeaders?: Readonly<Record<string, string>>;
  /** A reader when left out; `limited` is one who sees only a few keys. */
  readonly as?: "limited" | "nobody";
}

export const PARTITIONS = 4;
const LARGE_BYTES = 15_000_000;
/** Room for the members around a value. */
const SPARE_BYTES = 100;

/** JSON of about that size, in the shapes that take the longest to read. */
function bodiesOf(byteCount: number): Record<string, string> {
  const fill = (piece: string) => piece.repeat((byteCount - SPARE_BYTES) / piece.length);
  const depth = (byteCount - SPARE_BYTES) / 2;
  return {
    "many objects": `{"query":[${fill("{},")}{}]}`,
    "deep lists": `{"query":${"[".repeat(depth)}${"]".repeat(depth)}}`,
    "one text": `{"query":"${fill("id = 'a' or ")}"}`,
    escapes: `{"query":"${fill("\\u20ac")}"}`,
  };
}

const nested = (levels: number, wrap: (inner: string) => string, core: string): string =>
  levels === 0 ? core : wrap(nested(levels - 1, wrap, core));

function statements({ longJournal, largeJournal }: MuchData): Record<string, string> {
  const doubled = (levels: number) => nested(levels, (inner) => `lpad('a', 2, ${inner})`, "id");
  const ids = Array.from({ length: 20_000 }, (_, at) => `'${at}'`).join();
  return {
    "a huge text": "SELECT repeat('x', 3000000000)",
    "huge texts of rows": "SELECT max(length(repeat(id, 100000))) FROM sys_invocation",
    "a huge list": "SELECT range(value * 5000000) AS list FROM range(1, 2)",
    "a huge answer": "SELECT repeat('xxxxxxxxxx', 10000000) AS text",
    "one long function": "SELECT regexp_replace(repeat('a', 900000), 'a*b|a', 'c', 'g')",
    "a pattern": `SELECT count(*) FROM sys_invocation
      WHERE completion_failure ILIKE '${"%e".repeat(12)}%o_x%'`,
    "a cross join": "SELECT max(a.id || b.id) FROM sys_invocation a, sys_invocation b",
    "endless recursion":
      "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT count(*) FROM r",
    "a nested look-up": `SELECT ${doubled(24)} FROM sys_invocation WHERE id = 'x'`,
    "many keys": `SELECT count(*) FROM state WHERE service_name = 'Orders' AND service_key IN (${ids})`,
    "a megabyte of blanks": `SELECT ${" ".repeat(1_000_000)}1`,
    "all invocations": "SELECT * FROM sys_invocation",
    "all state": "SELECT * FROM state",
    "large state": "SELECT * FROM state WHERE service_name = 'Orders' AND service_key = 'large'",
    "state of nobody": "SELECT * FROM state WHERE service_name = 'Nobody'",
    "all journals": "SELECT count(*), max(raw_length) FROM sys_journal",
    "a long journal": `SELECT * FROM sys_journal WHERE id = '${longJournal}'`,
    "a large journal": `SELECT * FROM sys_journal WHERE id = '${largeJournal}'`,
    "all steps": "SELECT * FROM sys_step",
    "all schedules": "SELECT * FROM sys_schedule",
    "all queues": "SELECT * FROM sys_vqueue_meta",
  };
}

function lists(): Record<string, string> {
  const values = (word: number) => Array.from({ length: 10 }, (_, at) => `e*e*${word}_${at}`);
  const words = (length: number) =>
    Array.from({ length }, (_, word) => `-${values(word).join()}`).join(" ");
  return {
    "many stars": `error:${"e*".repeat(10)}order_id`,
    "many patterns": words(5),
    "too many patterns": words(42),
    "long journals": "unfinished",
  };
}

export function expensiveRequests(data: MuchData): readonly ExpensiveRequest[] {
  const get = (name: string, path: string) => ({ name, method: "GET", path });
  const special = [
    ...Object.entries(statements(data)).map(([name, query]) => {
      return {
        name: `SQL: ${name}`,
        method: "POST",
        path: "/query",
        body: JSON.stringify({ query }),
      };
    }),
    ...Object.entries(lists()).map(([name, show]) =>
      get(`list: ${name}`, `/stet/invocations?limit=500&show=${encodeURIComponent(show)}`),
    ),
    ...Object.entries(data).flatMap(([name, id]) => [
      get(`invocation: ${name}`, `/stet/invocations/${id}`),
      get(`timing: ${name}`, `/stet/invocations/${id}/timing`),
    ]),
    get("objects: a full page", "/stet/objects/Orders?limit=500"),
    // A page may end with its first partition.
    ...Array.from({ length: PARTITIONS }, (_, at) =>
      get(`objects: much state, partition ${at}`, `/stet/objects/Orders?prefix=l&after=${at}.`),
    ),
    get("the page of the console", "/ui/"),
    get("schedules: a full page", "/stet/schedules?limit=1000"),
  ];
  const limited = [
    ...special.filter(({ name }) => /^SQL: all|^list|^objects|^schedules/.test(name)),
    get("outlook", "/stet/outlook"),
    get("summary", "/stet/summary"),
  ].map((request) => ({ ...request, name: `limited ${request.name}`, as: "limited" as const }));
  return [...requestsOfRoutes(data), ...special, ...limited, ...requestsOfIngress()];
}

function requestsOfIngress(): readonly ExpensiveRequest[] {
  const methods = [
    "grpc.health.v1.Health/Check",
    "grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
    "stet.ingress.v1.Ingress/Status",
  ];
  return [1_000_000, 30_000_000].flatMap((byteCount) => {
    const fields = Buffer.alloc(byteCount, Uint8Array.of(0x0a, 0));
    const overGrpc = [fields, gzipSync(fields)].flatMap((message, isPacked) => {
      const body = Buffer.concat([Uint8Array.of(isPacked, 0, 0, 0, 0), message]);
      body.writeUInt32BE(message.length, 1);
      const ingressHeaders = { "content-type": GRPC_WEB, "grpc-encoding": "gzip" };
      return methods.map((method) => ({ path: `/${method}`, body, ingressHeaders }));
    });
    const body = bodiesOf(byteCount)["many objects"] ?? "";
    return [...overGrpc, { path: "/restate/lookup", body, ingressHeaders: {} }].map((request) => {
      const name = `${request.path}: ${byteCount} bytes in ${request.body.length}`;
      return { name, method: "POST", ...request };
    });
  });
}

/** From the table of routes, so that a new one is tried on the day it is added. */
function requestsOfRoutes({ waiting }: MuchData): readonly ExpensiveRequest[] {
  const named: Record<string, string> = {
    service: "Orders",
    handler: "write",
    name: "s1",
    invocation_id: waiting,
  };
  const sizes = new Set([
    LARGE_BYTES,
    ...Object.values(BODY_SIZE_LIMITS).map((size) => size.bytesMax),
  ]);
  const bodies = [...sizes].flatMap((size) =>
    Object.entries(bodiesOf(size)).map(([shape, body]) => ({ size, shape, body })),
  );
  return ALL_ROUTES.flatMap(({ operation, method, path: pattern, bodySize, body }) => {
    const isOpen = operation.access === "read" && operation.subject === "server";
    if (!isOpen && !mayUseOperation(["reader"], operation)) return [];
    const path = pattern.replaceAll(/\{(\w+)\}/g, (_, name: string) => named[name] ?? "x");
    const name = `${method} ${pattern}`;
    const request = { name, method, path, ...(isOpen && { as: "nobody" as const }) };
    if (method === "GET") return [request];
    const fitting = bodies
      .filter(({ size }) => size === LARGE_BYTES || size === BODY_SIZE_LIMITS[bodySize].bytesMax)
      .map(({ size, shape, body }) => ({ ...request, name: `${name}: ${shape}, ${size} B`, body }));
    return [{ ...request, body: body && "{}" }, ...fitting];
  });
}
