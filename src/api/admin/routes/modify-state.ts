import { z } from "zod";
import type { WriteStateReply } from "#core/api-types/views";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import { keyedPartitionKey, scopePartitionKey, stateVersion } from "#core/model/index";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import { waitingCallerOfSignal } from "#runtime/partition/index";
import { describeMissingScope, lacksScope } from "#runtime/schema/scope-rule";
import { AdminError, serviceNotFound } from "../admin-error.ts";
import { durationSchema } from "../duration-schema.ts";
import { route } from "../route.ts";
import { describeValue } from "../shape-problem.ts";

const WAIT_MS_MAX = 60_000;
/**
 * Matches the user agent of Restate's CLI. It shows a 202 as "accepted" and times out after 13 s,
 * so it gets an error if the state change still waits after 10 s.
 */
const COMMAND_LINE = /^restate-cli\//;
const COMMAND_LINE_WAIT_MS = 10_000;

/** Schema of a state value: a list of bytes, or a string that is taken as UTF-8. */
const valueSchema = z
  .unknown()
  .transform((value, context): Uint8Array => {
    if (typeof value === "string") return new TextEncoder().encode(value);
    if (!Array.isArray(value)) {
      context.addIssue({
        code: "custom",
        message: `invalid type: ${describeValue(value)}, expected byte array`,
      });
      return z.NEVER;
    }
    for (const [index, byte] of value.entries()) {
      if (Number.isInteger(byte) && byte >= 0 && byte <= 255) continue;
      const problem = typeof byte === "number" ? "invalid value" : "invalid type";
      const message = `${problem}: ${describeValue(byte)}, expected u8`;
      context.addIssue({ code: "custom", path: [index], message });
      return z.NEVER;
    }
    return Uint8Array.from(value);
  })
  .describe("Bytes as numbers, or a string taken as UTF-8");

/**
 * Matches `__proto__` with two or more leading underscores. These state keys get an extra
 * underscore during parsing, because `z.record` drops the key `__proto__`.
 */
const PROTO_NAME = /^_{2,}proto__$/;

const stateSchema = z
  .preprocess(escapeNames, z.record(z.string(), valueSchema))
  .transform((state) =>
    Object.entries(state).map(([name, value]) => {
      return [PROTO_NAME.test(name) ? name.slice(1) : name, value] as const;
    }),
  );

function escapeNames(state: unknown): unknown {
  if (typeof state !== "object" || state === null || Array.isArray(state)) return state;
  return Object.fromEntries(
    Object.entries(state).map(([name, value]) => [
      PROTO_NAME.test(name) ? `_${name}` : name,
      value,
    ]),
  );
}

export const modifyStateRoute = route({
  method: "POST",
  path: "/services/{service}/state",
  operationId: "modify_service_state",
  access: "change",
  subject: "state",
  keepsLimits: true,
  summary: "Modify a service state",
  tag: "service",
  body: z.object({
    object_key: z.string().describe("Key of the object or workflow"),
    new_state: stateSchema.nonoptional().describe("The complete new state"),
    version: z.string().nullish().describe("Hash of the state that is expected"),
    scope: z.string().nullish().describe("Scope of the key, if it has one"),
    clear_promises: z
      .boolean()
      .optional()
      .describe("Also remove the promises of a workflow that has no run"),
  }),
  query: z.object({
    wait: durationSchema().describe(
      "How long to wait for the outcome, such as 5s; a minute at most",
    ),
  }),
  replies: {
    200: "With wait: the state is written; its version",
    202: "Queued behind the work on the key; skipped if the version does not match",
  },
  errors: [400, 404, 409, 422, 503],
  bodySize: "payloads",
  records: ({ body }) => ({
    target: [body.object_key, body.version, body.scope],
    clear_promises: body.clear_promises,
  }),

  async handle(
    { params, query: { wait }, body, signal, userAgent = "" },
    { registry, partitions, clock },
  ) {
    const service = params["service"] ?? "";
    const state = body.new_state;
    const type = registry.view().serviceType(service);
    // Refuse to write state for an unknown service, but allow clearing the leftover state of a
    // removed service.
    if (type === undefined && state.length > 0) throw serviceNotFound(service);
    if (type === "service") {
      throw new AdminError("INVALID_ARGUMENT", "Cannot modify state for service type Service");
    }
    if (body.clear_promises === true && typeof body.version === "string") {
      throw new AdminError("INVALID_ARGUMENT", "Give 'version' or 'clear_promises', not both");
    }
    const key = body.object_key;
    const scope = scopeOf(body.scope ?? undefined);
    // Require the scope only for writing state, not for clearing it: the object may have been
    // created before its service required a scope.
    if (state.length > 0 && lacksScope(registry.view(), { service, scope })) {
      const text = `Nothing was written: ${describeMissingScope(service)}, so name one`;
      throw new AdminError("SCOPE_REQUIRED", text);
    }
    const partitionKey = scope === undefined ? keyedPartitionKey(key) : scopePartitionKey(scope);
    const isCommandLine = wait === undefined && COMMAND_LINE.test(userAgent);
    const waitMs = isCommandLine ? COMMAND_LINE_WAIT_MS : wait && Math.min(wait, WAIT_MS_MAX);
    const patch = {
      kind: "patch-state",
      service,
      key,
      scope,
      expectedVersion: body.version ?? undefined,
      state,
      waitMs,
      ...(body.clear_promises === true && {
        promisesOf: invocationIdOfLookupKey({ kind: "workflow", workflow: service, key, scope }),
      }),
    } as const;
    const startMs = clock.monotonicMs();
    const { kind } = await partitions.requestByPartitionKey(
      partitionKey,
      patch,
      waitingCallerOfSignal(signal),
    );
    if (kind === "state-changed") {
      const text = `The state of '${key}' is another one by now, and nothing was written`;
      throw new AdminError("STATE_CHANGED", text);
    }
    const isLate = clock.monotonicMs() - startMs >= COMMAND_LINE_WAIT_MS;
    if (kind !== "done" && isCommandLine && isLate) {
      const text = `A call for '${key}' is running, and nothing is written before it has ended`;
      throw new AdminError("STATE_CHANGE_WAITS", text);
    }
    if (kind !== "done" || wait === undefined) return { status: 202 };
    const json: WriteStateReply = { version: stateVersion(new Map(state)) };
    return { status: 200, json };
  },
});

function scopeOf(scope: string | undefined): string | undefined {
  if (scope === undefined) return undefined;
  const problem = findScopeNameProblem(scope);
  if (problem !== undefined) throw new AdminError("INVALID_ARGUMENT", `bad scope: ${problem}`);
  return scope;
}
