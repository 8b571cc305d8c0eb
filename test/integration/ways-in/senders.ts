/** A sender for each way in, as a user would write it. Kafka's is beside its broker. */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { type Client, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { vi } from "vitest";
import type { ScheduleReply } from "#core/api-types/schedules";
import type { NodeProcess } from "#fixtures/node-process";
import type { Postgres } from "#fixtures/postgres";
import { ingest } from "#libraries/client/index";
import ingestion from "#proto/ingestion.json" with { type: "json" };
import { askAdmin } from "../../compat/kafka/admin-calls.ts";
import { decoder, encoder, INGRESS } from "../ingress/typed-client.ts";
import type { Sent } from "./handlers.ts";
import { type Heard, OK, type Outcome, type Way } from "./same-calls.ts";

const STATUS_OF_CODE: Readonly<Record<string, Heard>> = {
  INVALID_ARGUMENT: 400,
  INVOCATION_CONFLICT: 409,
  LIMIT_EXCEEDED: 429,
};
const SOON = { timeout: 50_000, interval: 20 };

function post(url: string, json: unknown): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method: "POST", headers, body: JSON.stringify(json) });
}

function resultOf({ ingress }: NodeProcess, id: string): Outcome {
  return async () => {
    const response = await fetch(`${ingress}/restate/attach/${id}`);
    return response.ok ? OK : response.status;
  };
}

/** A client sends its next call when it has the answer to the last. */
function inTurn(send: (call: Sent) => Promise<Outcome>): Way {
  return {
    refusesOverLimit: "until its start",
    async send(calls) {
      const outcomes = [];
      for (const call of calls) outcomes.push(await send(call));
      return outcomes;
    },
  };
}

export function overHttp(node: NodeProcess): Way {
  return inTurn(async ({ handler, input, scope }) => {
    const prefix = scope === undefined ? "" : `/scope/${scope}`;
    const response = await post(`${node.ingress}/restate${prefix}/send/Ways/${handler}`, input);
    const { invocationId } = (await response.json()) as { invocationId: string };
    return response.ok ? resultOf(node, invocationId) : response.status;
  });
}

export function overAdmin(node: NodeProcess): Way {
  return inTurn(async (call) => {
    const response = await post(`${node.admin}/stet/invocations`, { service: "Ways", ...call });
    const { id } = (await response.json()) as { id: string };
    return response.ok ? resultOf(node, id) : response.status;
  });
}

/** Calls a method; resolves with its message and headers, or with its error. */
export function callGrpc(client: Client, path: string, message: Buffer, fields: object) {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(fields)) if (value) metadata.set(name, value);
  const plain = (bytes: Buffer) => bytes;
  return new Promise<{ error: ServiceError | null; answer: Buffer; id: string }>((resolve) => {
    let id = "";
    client
      .makeUnaryRequest(path, plain, plain, message, metadata, (error, answer) =>
        resolve({ error, answer: answer ?? Buffer.alloc(0), id }),
      )
      .on("metadata", (headers) => (id = `${headers.get("x-restate-id")}`));
  });
}

function statusOf({ code, details }: ServiceError): Heard {
  if (code === status.RESOURCE_EXHAUSTED) return 429;
  if (code === status.INVALID_ARGUMENT) return 400;
  throw new Error(`The call has ended with ${code}: ${details}`);
}

export function overGrpc(node: NodeProcess, client: Client): Way {
  return inTurn(async ({ handler, input, scope }) => {
    const call = {
      target: { service: "Ways", handler },
      input: { data: Buffer.from(JSON.stringify(input)) },
    };
    const message = encoder("stet.ingress.v1.SendRequest")({ call });
    const sent = await callGrpc(client, `/${INGRESS}/Send`, message, { "stet-scope": scope });
    if (sent.error !== null) return statusOf(sent.error);
    const [id] = Object.values(decoder("stet.ingress.v1.SendResponse")(sent.answer));
    return resultOf(node, id);
  });
}

export function overContract(node: NodeProcess, client: Client): Way {
  const schema = 'syntax = "proto3"; message Input { string user_id = 1; int32 amount = 2; }';
  const type = protobuf.parse(schema, { keepCase: true }).root.lookupType("Input");
  const way = inTurn(async ({ handler, input, scope }) => {
    const message = Buffer.from(type.encode(input).finish());
    const metadata = { "stet-scope": scope, "stet-send": "true" };
    const { error, id } = await callGrpc(client, `/acme.Typed/${handler}`, message, metadata);
    return error === null ? resultOf(node, id) : statusOf(error);
  });
  return { ...way, isBinary: true };
}

/** Calls the contract as a browser does, with gRPC-Web. The message is JSON text. */
export async function sendWebJson(node: NodeProcess, handler: string, json: string) {
  const body = Buffer.concat([Buffer.alloc(5), Buffer.from(json)]);
  body.writeUInt32BE(body.length - 5, 1);
  const headers = { "content-type": "application/grpc-web+json", "stet-send": "true" };
  const url = `${node.ingress}/acme.Typed/${handler}`;
  const response = await fetch(url, { method: "POST", headers, body });
  await response.arrayBuffer();
  const id = response.headers.get("x-restate-id");
  return id === null ? 400 : resultOf(node, id);
}

export function overWebJson(node: NodeProcess): Way {
  return inTurn(({ handler, input }) => sendWebJson(node, handler, JSON.stringify(input)));
}

export function fromHandler(node: NodeProcess): Way {
  return {
    refusesOverLimit: "until its start",
    async send(calls) {
      // Only an idempotency key keeps a result, and only a call without one keeps its order.
      const keyed = calls.map((call) => ({
        ...call,
        key: call.handler === "edit" ? undefined : randomUUID(),
      }));
      const ids = (await (await post(`${node.ingress}/Relay/send`, keyed)).json()) as string[];
      return ids.map((id, index) => (keyed[index]?.key ? resultOf(node, id) : OK));
    },
  };
}

export function fromSchedule(node: NodeProcess): Way {
  const way = inTurn(async ({ handler, input, scope }) => {
    const path = `/stet/schedules/${randomUUID()}`;
    const definition = {
      call: `Ways/${handler}`,
      json: input,
      scope,
      at: ["2099-01-01T00:00:00Z"],
    };
    await askAdmin(node.admin, `PUT ${path}`, definition);
    await askAdmin(node.admin, `POST ${path}/trigger`);
    return () =>
      vi.waitFor(async () => {
        const [result] = (await askAdmin<ScheduleReply>(node.admin, `GET ${path}`)).results;
        if (result === undefined) throw new Error("The call of the schedule has not ended");
        if (result.outcome === "succeeded") return OK;
        return Number(/\b4\d\d\b/.exec(`${result.reason}`));
      }, SOON);
  });
  return { ...way, isUnordered: true };
}

export function overIngest(node: NodeProcess): Way {
  const producer = randomUUID();
  let offset = 0;
  return {
    refusesOverLimit: "on arrival",
    async send(calls) {
      const records = calls.map((call) => ({ ...call, service: "Ways", offset: ++offset }));
      const refusals = new Map<number, string>();
      await ingest({
        ...{ to: new URL(node.ingress).host, producer, records },
        onRefused: (refusal) => refusals.set(refusal.offset, refusal.code),
      });
      return records.map((record) => heardOf(refusals.get(record.offset)));
    },
  };
}

/** @param code that of the refusal, if there is one */
export function heardOf(code: string | undefined): Heard {
  return code === undefined ? OK : (STATUS_OF_CODE[code] ?? Number.NaN);
}

/** Such a stream ends at a refused record, so its sender opens another for the rest. */
export function overRestateIngest(client: Client): Way {
  const service = "dev.restate.ingress.ingestion.v1";
  const root = protobuf.Root.fromJSON(ingestion as protobuf.INamespace);
  const typeOf = (name: string) => root.lookupType(`${service}.${name}`);
  const encode = (name: string) => (fields: object) =>
    Buffer.from(typeOf(name).encode(fields).finish());
  const send = async (calls: readonly Sent[]): Promise<Heard[]> => {
    if (calls.length === 0) return [];
    const stream = client.makeBidiStreamRequest(
      `/${service}.IngestionSvc/Ingest`,
      encode("IngestRequest"),
      (bytes) =>
        typeOf("IngestResponse").toObject(typeOf("IngestResponse").decode(bytes), {
          longs: Number,
        }),
    );
    let problem: { offset?: number; message: string } | undefined;
    stream.on("data", ({ error }) => (problem ??= error));
    stream.write({ start: {} });
    for (const [offset, { input, ...target }] of calls.entries()) {
      const payload = Buffer.from(JSON.stringify(input));
      stream.write({
        invocation: encode("Invocation")({ ...target, service: "Ways", offset, payload }),
      });
    }
    await once(stream.end(), "end");
    if (problem === undefined) return calls.map(() => OK);
    const { offset = 0, message } = problem;
    const refusal = message.includes("stet.singleton") ? 409 : 400;
    return [...new Array(offset).fill(OK), refusal, ...(await send(calls.slice(offset + 1)))];
  };
  return { refusesOverLimit: "never", send };
}

export function fromOutbox(postgres: Postgres, table: string): Way {
  return {
    refusesOverLimit: "never",
    async send(calls) {
      const rows = calls.map(({ handler, input, scope }) => ({
        target: `Ways/${handler}`,
        payload: input,
        scope,
      }));
      const inserted = await postgres.query<{ id: string }>(
        `INSERT INTO ${table} (target, payload, scope)
         SELECT * FROM json_to_recordset($1) AS (target text, payload json, scope text)
         RETURNING id`,
        [JSON.stringify(rows)],
      );
      const left = await vi.waitFor(async () => {
        const all = await postgres.query<{ id: string; error: string | null }>(`TABLE ${table}`);
        if (all.some(({ error }) => error === null)) throw new Error("Rows still wait");
        return all;
      }, SOON);
      return inserted.map(({ id }) =>
        heardOf(left.find((row) => row.id === id)?.error?.split(":")[0]),
      );
    },
  };
}
