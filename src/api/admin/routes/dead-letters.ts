/**
 * Routes for single events of a destination: test events, and dead letters (events that could not
 * be delivered).
 */

import { buffer } from "node:stream/consumers";
import { z } from "zod";
import { forEachLimited } from "#async/for-each-limited";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type {
  DeadLetter,
  DeadLetterList,
  ResendDeadLettersReply,
  SentTestEvent,
} from "#core/api-types/events";
import {
  DEAD_LETTER_RESPONSE_KEY,
  eventServiceOf,
  eventTargetOf,
  type InvocationId,
  mintInvocationId,
  parseInvocationId,
  ULID_RANDOM_BYTES,
  ulidFromParts,
} from "#core/model/index";
import { AdminError } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { REQUEST_BUILDERS_BY_VERB, runInvocationOperation } from "../bulk/verbs.ts";
import { createRouteBuilder } from "../route.ts";
import type { OutgoingEventServices } from "./events.ts";
import { EVENT_DESTINATIONS_PATH } from "./events.ts";

type Services = OutgoingEventServices &
  Pick<AdminServices, "introspection" | "inspection" | "logger" | "partitions" | "random">;

const route = createRouteBuilder<Services>();

const PAGE_MAX = 1_000;
/** Number of keys whose dead letters are resent concurrently. */
const KEYS_AT_ONCE = 32;
const about = { tag: "event", refusesBodyIn: "json" } as const;

type DeadLetterRow = DeadLetter & { readonly id: InvocationId };

/**
 * The journal command that holds a handler's result, in the JSON form of the `sys_journal` table.
 */
interface OutputJson {
  readonly Command?: { readonly Output: { readonly result: { readonly Failure?: FailureJson } } };
}

interface FailureJson {
  readonly metadata?: readonly { readonly key: string; readonly value: string }[];
}

interface Selection {
  readonly name: string | undefined;
  readonly limit: number;
  readonly ids?: readonly string[] | undefined;
  readonly before?: string | undefined;
}

/**
 * Returns an event destination's dead letters (undeliverable events), oldest first. Events with the
 * same key are thus in the order in which they were sent.
 */
async function findDeadLetters(
  { name = "", limit, ids, before }: Selection,
  services: Services,
  signal: AbortSignal,
): Promise<readonly DeadLetterRow[]> {
  // The destination name, the ids and the time are validated and contain no quotes, so they are
  // safe to put into SQL.
  await (await services.events()).destination(name);
  const listed = ids?.map((id) => `'${id}'`).join(", ");
  const sql = `SELECT id, coalesce(restarted_from, id) AS event_id, target_service_key AS key,
      completed_at AS failed_at, completion_failure AS error
    FROM sys_invocation_status
    WHERE target_service_name = '${eventServiceOf(name)}' AND completion_result = 'failure'
      ${listed === undefined ? "" : `AND (id IN (${listed}) OR restarted_from IN (${listed}))`}
      ${before === undefined ? "" : `AND completed_at <= '${new Date(before).toISOString()}'`}
    ORDER BY completed_at, created_at, id LIMIT ${limit}`;
  return queryRows<DeadLetterRow>(sql, services, signal);
}

/**
 * Appends the receiver's response to the error of each dead letter. Only the journal stores that
 * response.
 */
async function withAnswers(
  letters: readonly DeadLetter[],
  services: Services,
  signal: AbortSignal,
): Promise<readonly DeadLetter[]> {
  if (letters.length === 0) return letters;
  const sql = `SELECT id, entry_json FROM sys_journal
    WHERE id IN (${letters.map(({ id }) => `'${id}'`).join(", ")})
      AND entry_type = 'Command: Output'`;
  const rows = await queryRows<{ id: string; entry_json: string }>(sql, services, signal);
  const outputs = new Map(rows.map(({ id, entry_json }) => [id, entry_json]));
  return letters.map((letter) => {
    const output: OutputJson = JSON.parse(outputs.get(letter.id) ?? "{}");
    const metadata = output.Command?.Output.result.Failure?.metadata;
    const answer = metadata?.find(({ key }) => key === DEAD_LETTER_RESPONSE_KEY)?.value;
    return answer === undefined ? letter : { ...letter, error: `${letter.error}: ${answer}` };
  });
}

async function queryRows<Row>(sql: string, { introspection }: Services, signal: AbortSignal) {
  if (introspection === undefined) throw new AdminError("NOT_SUPPORTED", "This node has no SQL");
  const { whole, chunks } = await introspection.query(sql, "json", { signal });
  return decodeJson<{ readonly rows: Row[] }>(whole ?? (await buffer(chunks))).rows;
}

const listDeadLetters = route({
  ...about,
  subject: "invocations",
  method: "GET",
  path: `${EVENT_DESTINATIONS_PATH}/{name}/dead-letters`,
  operationId: "list_dead_letters",
  access: "read-payloads",
  summary: "List the events that were not delivered, the oldest first",
  query: z.object({ limit: z.coerce.number().int().min(1).max(PAGE_MAX).default(100) }),
  replies: { 200: "The dead letters, and whether there are more" },
  errors: [400, 404],
  records: "path",

  async handle({ params, query: { limit }, signal }, services) {
    const selection = { name: params["name"], limit: limit + 1 };
    const found = await findDeadLetters(selection, services, signal);
    const page = await withAnswers(found.slice(0, limit), services, signal);
    const json: DeadLetterList = { dead_letters: page, has_more: found.length > limit };
    return { status: 200, json };
  },
});

const resendDeadLetters = route({
  ...about,
  subject: "invocations",
  method: "POST",
  path: `${EVENT_DESTINATIONS_PATH}/{name}/dead-letters/resend`,
  operationId: "resend_dead_letters",
  access: "change",
  summary: `Send the oldest ${PAGE_MAX} dead letters again, with their ids and in order per key`,
  body: z.strictObject({
    ids: z
      .array(z.string().refine((id) => parseInvocationId(id).ok, "expected the id of an event"))
      .min(1)
      .max(PAGE_MAX)
      .optional(),
    before: z.iso.datetime().optional().describe("To continue: as the previous answer has it"),
  }),
  replies: {
    200: "How many were sent again or dropped, which were refused, and whether there are more",
  },
  errors: [400, 404],
  bodySize: "lists",
  records: ({ body }) => ({ target: [body.ids] }),

  async handle({ params, body, signal }, services) {
    // Resend only dead letters from before a cutoff time, so that events that fail again in the
    // meantime are not resent twice.
    const { ids, before = new Date(services.clock.nowMs()).toISOString() } = body;
    const selection = { name: params["name"], limit: PAGE_MAX, ids, before };
    const found = await findDeadLetters(selection, services, signal);
    const lines = Map.groupBy(found, ({ key }) => key).values();
    const result = { resent: 0, dropped: 0, refused: [] as { id: string; message: string }[] };
    await forEachLimited(lines, KEYS_AT_ONCE, async (line) => {
      for (const { id } of line) {
        const outcome = await runInvocationOperation(
          REQUEST_BUILDERS_BY_VERB["restart-as-new"](id, undefined),
          services,
        );
        const isLost = outcome.kind === "failed" && outcome.code === "KEY_DESTROYED";
        if (outcome.kind === "failed" && !isLost) {
          // Stop resending this key's events, so that its later events do not overtake the one that
          // failed.
          result.refused.push({ id, message: outcome.reason.single });
          break;
        }
        result[isLost ? "dropped" : "resent"]++;
        await runInvocationOperation(REQUEST_BUILDERS_BY_VERB.purge(id), services);
      }
    });
    return {
      status: 200,
      json: {
        ...result,
        before,
        has_more: found.length === PAGE_MAX,
      } satisfies ResendDeadLettersReply,
    };
  },
});

const sendTestEvent = route({
  ...about,
  subject: "events",
  method: "POST",
  path: `${EVENT_DESTINATIONS_PATH}/{name}/test`,
  operationId: "send_test_event",
  access: "change",
  summary: "Send a test event to a destination",
  replies: { 202: "The id of the event, which is that of its invocation" },
  errors: [404, 503],
  records: "path",

  async handle({ params }, { events, partitions, clock, random }) {
    const { name, retentionMs } = await (await events()).destination(params["name"] ?? "");
    const nowMs = clock.nowMs();
    const target = eventTargetOf(name, `test-${Math.floor(nowMs)}`);
    const ulid = ulidFromParts(nowMs, random.nextBytes(ULID_RANDOM_BYTES));
    const id = mintInvocationId(target, 0, ulid);
    const timestamp = new Date(nowMs).toISOString();
    const request = {
      id,
      target,
      headers: [],
      payload: encodeJson({ type: "stet.test", timestamp, data: { destination: name } }),
      idempotencyKey: undefined,
      limitKey: undefined,
      executionTimeMs: undefined,
      retention: { completionMs: retentionMs, journalMs: retentionMs },
      invokedBy: { kind: "ingress" } as const,
      traceParent: undefined,
      flow: undefined,
    };
    await partitions.request(id, { kind: "append-invocation", request, mode: "send", fresh: true });
    return { status: 202, json: { event_id: id } satisfies SentTestEvent };
  },
});

export const deadLetterRoutes = [listDeadLetters, resendDeadLetters, sendTestEvent];
