/**
 * Routes with which operators inspect and delete streams. Clients read and write streams on the
 * ingress.
 */
import { isUtf8 } from "node:buffer";
import { z } from "zod";
import { decodeJson } from "#base/json-bytes";
import type {
  ListedStream,
  StreamDetails,
  StreamList,
  StreamMessagePage,
  StreamMessageView,
} from "#core/api-types/streams";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import {
  formatOffset,
  type InvocationId,
  isJsonStream,
  parseInvocationId,
  parseOffset,
  parseStreamAddress,
  type StreamAddress,
  type StreamOffset,
  type StreamRefusal,
  scopePartitionKey,
  streamIdOf,
} from "#core/model/index";
import { splitJsonStreamMessages } from "#core/model/streams/split-messages";
import { formatAllows } from "#core/records/formats";
import { streamNotFoundRefusal } from "#core/state-machine/streams/stream-edit";
import { outsideRestrictionsError } from "#runtime/partition/index";
import type {
  StreamPageChunk,
  StreamReadOptions,
  StreamService,
} from "#runtime/streams/stream-service";
import { seesStream } from "#security/permissions/stream-visibility";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { durationSchema } from "../duration-schema.ts";
import { queryIntegerSchema } from "../request-body.ts";
import { createRouteBuilder, type RouteRequest } from "../route.ts";
import { queryPartition } from "../views/inspectors.ts";
import type { StreamPageQuery, StreamPageResponse } from "../views/stream-view.ts";

export interface StreamViewServices {
  readonly streamService: Pick<StreamService, "read" | "write">;
}

const route = createRouteBuilder<AdminServices & StreamViewServices>();
const about = { subject: "state", keepsLimits: true, tag: "stream" } as const;
/**
 * The path of the routes for a single stream. The `by-name` segment keeps stream names, which can
 * be anything, from colliding with other routes.
 */
const ONE = "/stet/streams/by-name/{stream}";
const PAGE_DEFAULT = 100;
const PAGE_MAX = 500;
/** After this time, the search returns its page even if the page is not full. */
const SEARCH_MS_MAX = 250;
const PAGE_BYTES = 256 * 1024;
const WAIT_MS_MAX = 60_000;

const listStreams = route({
  ...about,
  method: "GET",
  path: "/stet/streams",
  operationId: "list_streams",
  access: "read",
  summary: "List streams, in no order",
  query: z.object({
    prefix: z.string().default("").describe("Beginning of the name"),
    scope: z.string().optional().describe("Only streams of this scope"),
    after: z.string().optional().describe("The next_page of the page before"),
    limit: queryIntegerSchema(1).max(PAGE_MAX).default(PAGE_DEFAULT),
  }),
  replies: { 200: "Streams, and next_page unless these are the last; a page may be empty" },
  errors: [400, 500, 503],
  records: "nothing",

  async handle({ query, identity: { limits }, signal }, services) {
    const { inspection, clock } = services;
    const { prefix, scope } = query;
    requireFormat(services);
    const problem = scope === undefined ? undefined : findScopeNameProblem(scope);
    if (problem !== undefined) throw invalidField("scope", problem);
    const all =
      scope === undefined
        ? inspection.allPartitionIds
        : [inspection.partitionOfKey(scopePartitionKey(scope))];
    let { partitionIds, after } = parseCursor(query.after, all);
    const startMs = clock.monotonicMs();
    const streams: ListedStream[] = [];
    const reply = (next_page: string | null) => {
      return { status: 200, json: { streams, next_page } satisfies StreamList };
    };
    for (const partitionId of partitionIds) {
      const limit = query.limit - streams.length;
      const isLate =
        partitionId !== partitionIds[0] && clock.monotonicMs() > startMs + SEARCH_MS_MAX;
      if (limit === 0 || isLate) return reply(`${partitionId}.`);
      const partitionQuery = { partitionId, prefix, scope, after, limit, limits };
      const page = await readPage(partitionQuery, services, { signal, startMs });
      streams.push(...page.streams);
      if (page.next !== undefined) return reply(`${partitionId}.${page.next}`);
      after = undefined;
    }
    return reply(null);
  },
});

/**
 * Reads a page of streams from one partition. The `next_page` cursor is the hash of a stream's
 * name, so for a token with access restrictions it only ever refers to a stream that the token may
 * see.
 */
async function readPage(
  partitionQuery: StreamPageQuery & { readonly partitionId: number },
  { inspection, clock, queryTimeoutMs }: AdminServices,
  { signal, startMs }: { readonly signal: AbortSignal; readonly startMs: number },
): Promise<StreamPageResponse> {
  for (let { after } = partitionQuery; ;) {
    if (signal.aborted) throw new AdminError("REQUEST_ABORTED", "The client has left");
    const found = await queryPartition(inspection, "console.streams", { ...partitionQuery, after });
    const page = found === undefined ? { streams: [] } : decodeJson<StreamPageResponse>(found);
    if (partitionQuery.limits === undefined || page.next === undefined) return page;
    const last = page.streams.at(-1);
    if (last !== undefined) {
      return { ...page, next: streamIdOf({ scope: last.scope ?? undefined, name: last.name }) };
    }
    if (clock.monotonicMs() > startMs + queryTimeoutMs) {
      const text = "The search for streams took longer than admin.query-engine.timeout";
      throw new AdminError("QUERY_FAILED", `${text}: name a scope`);
    }
    after = page.next;
  }
}

/**
 * Parses a `next_page` into the partitions that remain to be read, and the position in the first of
 * them.
 */
function parseCursor(text: string | undefined, all: readonly number[]) {
  if (text === undefined) return { partitionIds: all, after: undefined };
  const [, partition = -1, id = ""] = /^(\d+)\.(\w*)$/.exec(text) ?? [];
  const [at, parsed] = [all.indexOf(Number(partition)), parseInvocationId(id)];
  if (at < 0 || (id !== "" && !parsed.ok)) throw invalidField("after", "it is no next_page");
  return { partitionIds: all.slice(at), after: parsed.ok ? parsed.value : undefined };
}

const viewStream = route({
  ...about,
  method: "GET",
  path: ONE,
  operationId: "view_stream",
  access: "read",
  summary: "Get a stream by its name or @scope/name: size, expiry, writer, waiting handlers",
  replies: { 200: "The stream, without its messages" },
  errors: [400, 404, 503],
  records: "nothing",

  async handle(request, services) {
    const { inspection, partitions } = services;
    const address = addressOf(request, services);
    const id = streamIdOf(address);
    const partitionId = inspection.partitionOf(id);
    const found = await queryPartition(inspection, "console.stream", { partitionId, id });
    if (found === undefined) throw refused(streamNotFoundRefusal(address));
    const stream = decodeJson<StreamDetails>(found);
    if (request.identity.limits === undefined) return { status: 200, json: stream };
    // Hide the ids of invocations that the restricted token may not see. `partitions` enforces the
    // token's restrictions, so it does not find those invocations.
    const ifSeen = async (id: string | null) => {
      const progressQuery = { invocationId: id as InvocationId, known: undefined };
      return id !== null && (await partitions.progress(progressQuery)) !== undefined ? id : null;
    };
    const { writer } = stream;
    const waiting = await Promise.all(stream.waiting_invocations.map(ifSeen));
    const json: StreamDetails = {
      ...stream,
      writer: writer && { ...writer, invocation: await ifSeen(writer.invocation) },
      closes_with: await ifSeen(stream.closes_with),
      waiting_invocations: waiting.filter((each) => each !== null),
    };
    return { status: 200, json };
  },
});

const readMessages = route({
  ...about,
  method: "GET",
  path: `${ONE}/messages`,
  operationId: "read_stream",
  access: "read-payloads",
  summary: "Read messages of a stream, or wait for them, without extending its TTL",
  query: z.object({
    offset: z.string().optional().describe("The next_offset of the page before; -1 or now"),
    last: queryIntegerSchema()
      .optional()
      .describe("In place of an offset: begin so many appends back"),
    view: z
      .enum(["all", "committed"])
      .default("all")
      .describe("committed leaves out resets, and drafts that are discarded or open"),
    wait: durationSchema().describe(
      "How long to wait for a message, such as 30s; a minute at most",
    ),
  }),
  replies: { 200: "Messages, and the offset after them; a page may be empty" },
  errors: [400, 404, 410, 503],
  records: "path",

  async handle(request, services) {
    const { view, wait = 0 } = request.query;
    const address = addressOf(request, services);
    const from = await startOf(request.query, address, services);
    const waitMs = Math.ceil(Math.min(wait, WAIT_MS_MAX));
    const read = { address, from, view, bytesMax: PAGE_BYTES, waitMs, isQuiet: true };
    const page = await services.streamService.read(read, request.signal);
    if (page.kind === "refused") throw refused(page);
    const isJson = isJsonStream(page.contentType);
    const json: StreamMessagePage = {
      is_json: isJson,
      is_first: page.from.position === 0,
      messages: page.chunks.flatMap((append) => showAppend(append, isJson)),
      next_offset: formatOffset(page.next),
      is_up_to_date: page.isUpToDate,
      is_at_end: page.isAtEnd,
    };
    return { status: 200, json, headers: { "cache-control": "no-store" } };
  },
});

async function startOf(
  { offset, last }: { readonly offset?: string | undefined; readonly last?: number | undefined },
  address: StreamAddress,
  { inspection }: AdminServices,
): Promise<StreamReadOptions["from"]> {
  if (last !== undefined) {
    if (offset !== undefined) throw invalidField("last", "give it or an offset, and not both");
    const id = streamIdOf(address);
    const partitionQuery = { partitionId: inspection.partitionOf(id), id, count: last };
    const found = await queryPartition(inspection, "console.last-appends", partitionQuery);
    return found === undefined ? "start" : decodeJson<StreamOffset>(found);
  }
  if (offset === undefined || offset === "-1") return "start";
  const from = offset === "now" ? offset : parseOffset(offset);
  if (from !== undefined) return from;
  throw invalidField("offset", "expected -1, now, or an offset that this stream has returned");
}

function showAppend({ data, count, drop }: StreamPageChunk, isJson: boolean): StreamMessageView[] {
  return (isJson && count > 1 ? splitJsonStreamMessages(data) : [data]).map((message) => {
    const bytes = Buffer.from(message.buffer, message.byteOffset, message.length);
    if (!isUtf8(bytes)) return { base64: bytes.toString("base64") };
    return drop === undefined ? { text: bytes.toString() } : { text: bytes.toString(), drop };
  });
}

const deleteStream = route({
  ...about,
  method: "DELETE",
  path: ONE,
  operationId: "delete_stream",
  access: "change",
  summary: "Delete a stream with its messages",
  replies: { 204: "It is deleted. Its readers, also handlers that wait, get 404" },
  errors: [400, 404, 503],
  records: "path",

  async handle(request, services) {
    const address = addressOf(request, services);
    const outcome = await services.streamService.write(address, { kind: "delete" });
    if (outcome.kind === "refused") throw refused(outcome);
    return { status: 204 };
  },
});

/**
 * Parses the stream's address and checks it against the token's access restrictions. Every route
 * for a single stream calls this first.
 */
function addressOf(
  { params, identity: { limits } }: RouteRequest<unknown, unknown>,
  services: AdminServices,
): StreamAddress {
  requireFormat(services);
  const address = parseStreamAddress(params["stream"] ?? "");
  if (typeof address === "string") throw invalidField("stream", address);
  if (limits !== undefined && !seesStream(limits, address)) throw outsideRestrictionsError(limits);
  return address;
}

/**
 * Refuses stream requests until the upgrade is finished. Leaders of the previous version would not
 * respond to them.
 */
function requireFormat({ format }: AdminServices): void {
  if (formatAllows(format(), "streams")) return;
  const text = 'Streams can be used after "stet cluster finish-upgrade"';
  throw new AdminError("UPGRADE_UNFINISHED", text);
}

function refused({ code, message }: StreamRefusal): AdminError {
  return new AdminError(code, message);
}

export const streamViewRoutes = [listStreams, viewStream, readMessages, deleteStream];
