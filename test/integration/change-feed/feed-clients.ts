import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { DuckDBInstance } from "@duckdb/node-api";
import { Client, credentials, Metadata } from "@grpc/grpc-js";
import * as restate from "@restatedev/restate-sdk";
import protobuf from "protobufjs";
import type { NodeProcess } from "#fixtures/node-process";
import { runBuilt } from "#fixtures/run-built";

const ROOT = join(import.meta.dirname, "..", "..", "..");

/** A change as JSON. */
export interface Line {
  readonly id: string;
  readonly partition: number;
  readonly number: number;
  readonly type: string;
  readonly service: string;
  readonly scope?: string;
  readonly key?: string;
  readonly name?: string;
  readonly cause?: string;
  readonly value?: unknown;
  readonly cursor?: string;
}

const shelf = restate.object({
  name: "Shelf",
  handlers: {
    add: async (context: restate.ObjectContext, name: string) => {
      const count = ((await context.get<number>(name)) ?? 0) + 1;
      context.set(name, count);
      return count;
    },
    put: async (context: restate.ObjectContext, text: string) => context.set("text", text),
    drop: async (context: restate.ObjectContext, name: string) => context.clear(name),
    empty: async (context: restate.ObjectContext) => context.clearAll(),
    fail: async (_: restate.ObjectContext) => {
      throw new restate.TerminalError("sold out", { errorCode: 409 });
    },
  },
});

const order = restate.workflow({
  name: "Order",
  handlers: { run: async (context: restate.WorkflowContext) => context.set("step", "paid") },
});

/** Serves the services and registers them; the returned function stops serving. */
export async function deploy(node: NodeProcess): Promise<() => void> {
  const handler = restate.createEndpointHandler({
    services: [shelf, order],
    logger: () => undefined,
  });
  const server = createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  const uri = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const answer = await send(`${node.admin}/deployments`, { uri });
  if (!answer.ok) throw new Error(await answer.text());
  return () => server.close();
}

export function send(
  url: string,
  body?: unknown,
  { method = "POST", token = "" } = {},
): Promise<Response> {
  const headers = {
    ...(body !== undefined && { "content-type": "application/json" }),
    ...(token && { authorization: `Bearer ${token}` }),
  };
  return fetch(url, { method, headers, body: body === undefined ? null : JSON.stringify(body) });
}

export async function stet(
  node: NodeProcess,
  ...words: string[]
): Promise<{ readonly exitCode: number; readonly out: string; readonly err: string }> {
  const env = { HOME: node.folder, RESTATE_ADMIN_URL: node.admin };
  const { exitCode, stdout, stderr } = await runBuilt(words, { env });
  return { exitCode, out: stdout, err: stderr };
}

export function linesOf(text: string): Line[] {
  return text.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line) as Line]));
}

/** All changes after a cursor, page by page, and the cursor after them. */
export async function readAll(
  node: NodeProcess,
  from = "oldest",
  token = "",
): Promise<{ readonly changes: Line[]; readonly cursor: string }> {
  const changes: Line[] = [];
  for (let cursor = from; ;) {
    const url = `${node.admin}/stet/change-feed/changes?cursor=${cursor}`;
    const answer = await send(url, undefined, { method: "GET", token });
    if (!answer.ok) throw new Error(`${answer.headers.get("stet-error")}: ${await answer.text()}`);
    const lines = linesOf(await answer.text());
    const end = lines.pop() as unknown as { cursor: string; is_current: boolean };
    changes.push(...lines);
    cursor = end.cursor;
    if (end.is_current) return { changes, cursor };
  }
}

/** The state that changes lead to, as sorted lines. */
export function rebuild(changes: readonly Line[]): string[] {
  const objects = new Map<string, Map<string, unknown>>();
  for (const { type, service, key, name = "", value } of changes) {
    const state = objects.get(`${service}/${key}`) ?? new Map<string, unknown>();
    objects.set(`${service}/${key}`, state);
    if (type === "set") state.set(name, value);
    else if (type === "clear") state.delete(name);
    else if (type === "clear-all") state.clear();
  }
  return [...objects]
    .flatMap(([object, state]) =>
      [...state].map(([name, value]) => `${object} ${name} ${JSON.stringify(value)}`),
    )
    .sort();
}

export interface GrpcMessage {
  readonly cursor: string;
  readonly change?: { readonly id: string; readonly [field: string]: unknown };
}

export async function* followOverGrpc(
  node: NodeProcess,
  request: object,
  token = "",
): AsyncGenerator<GrpcMessage> {
  const root = protobuf.loadSync(join(ROOT, "proto/reflected/ingress.proto"));
  const asked = root.lookupType("FollowChangesRequest");
  const answered = root.lookupType("FollowChangesResponse");
  const client = new Client(new URL(node.ingress).host, credentials.createInsecure(), {
    "grpc.enable_http_proxy": 0,
  });
  const metadata = new Metadata();
  if (token) metadata.set("authorization", `Bearer ${token}`);
  const call = client.makeServerStreamRequest(
    "/stet.ingress.v1.Ingress/FollowChanges",
    (fields: object) => Buffer.from(asked.encode(fields).finish()),
    (bytes) => answered.toObject(answered.decode(bytes), { longs: Number, enums: String }),
    request,
    metadata,
  );
  try {
    yield* call as AsyncIterable<GrpcMessage>;
  } finally {
    call.on("error", () => undefined).cancel();
    client.close();
  }
}

/** Rows of the Parquet files below a folder. */
export async function readParquet(
  folder: string,
  columns = "*",
): Promise<Record<string, unknown>[]> {
  const instance = await DuckDBInstance.create(":memory:");
  const connection = await instance.connect();
  const from = `read_parquet('${folder}/*/*.parquet') ORDER BY "partition", number`;
  const rows = (await connection.runAndReadAll(`SELECT ${columns} FROM ${from}`)).getRowObjectsJS();
  connection.closeSync();
  instance.closeSync();
  return rows;
}
