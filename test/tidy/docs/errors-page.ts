import type { ConditionKind } from "#base/condition-table";
import { CONDITION_KINDS } from "#core/conditions/condition-table";
import { ACCESS_ERRORS } from "#core/errors/access-errors";
import { SAVED_VIEW_ERRORS } from "#core/errors/board-errors";
import { CALL_ERRORS } from "#core/errors/call-errors";
import { CHANGE_FEED_ERRORS } from "#core/errors/change-feed-errors";
import { CLUSTER_ERRORS, COMMAND_ERRORS } from "#core/errors/cluster-errors";
import { CONTRACT_ERRORS } from "#core/errors/contract-errors";
import { DEPLOYMENT_ERRORS } from "#core/errors/deployment-errors";
import { ENCRYPTION_ERRORS } from "#core/errors/encryption-errors";
import { EVENT_ERRORS } from "#core/errors/event-errors";
import { ATTEMPT_CODES, type ErrorDefinition, RESTATE_CODES } from "#core/errors/index";
import { KAFKA_ERRORS } from "#core/errors/kafka-errors";
import { NODE_ERRORS, SNAPSHOT_ERRORS } from "#core/errors/node-errors";
import { OBJECT_ERRORS } from "#core/errors/object-errors";
import { BULK_OPERATION_ERRORS } from "#core/errors/operation-errors";
import { REQUEST_ERRORS } from "#core/errors/request-errors";
import { SCHEDULE_ERRORS } from "#core/errors/schedule-errors";
import { STREAM_ERRORS } from "#core/errors/stream-errors";
import { SUBSCRIPTION_ERRORS } from "#core/errors/subscription-errors";
import { capitalized, sentence, table, wrap } from "./markdown.ts";

type Group = readonly [title: string, errors: Readonly<Record<string, ErrorDefinition>>];

/** Answers to requests, with a status. */
const ANSWERS: readonly Group[] = [
  ["Requests", REQUEST_ERRORS],
  ["Calls and invocations", CALL_ERRORS],
  ["Deployments, services and rules", DEPLOYMENT_ERRORS],
  ["Schedules", SCHEDULE_ERRORS],
  ["Subscriptions", SUBSCRIPTION_ERRORS],
  ["Change feed", CHANGE_FEED_ERRORS],
  ["Operations on many", BULK_OPERATION_ERRORS],
  ["Saved views and known causes", SAVED_VIEW_ERRORS],
  ["Contracts", CONTRACT_ERRORS],
  ["Kafka", KAFKA_ERRORS],
  ["Outgoing events", EVENT_ERRORS],
  ["Streams and signed links", STREAM_ERRORS],
  ["Lists of objects", OBJECT_ERRORS],
  ["Tokens", ACCESS_ERRORS],
  ["Encryption", ENCRYPTION_ERRORS],
  ["Partitions and nodes", NODE_ERRORS],
];

/** What operators meet in logs and commands. */
const FOR_OPERATORS: readonly Group[] = [
  ["Snapshots", SNAPSHOT_ERRORS],
  ["Nodes among each other", CLUSTER_ERRORS],
  ["Commands", COMMAND_ERRORS],
];

const INTRODUCTION = `# Errors

An error has a code, a message with details and, in answers to requests, a status:

- Calls over HTTP (port 8080) get the status, which is also the \`code\` in the body:
  \`{"code": 404, "message": "…", "source": "ingress"}\`. If the source is \`invocation\`, the error
  comes from the handler.
- Calls over gRPC get a [gRPC status](#by-status), and the code as \`reason\` in its details.
- The admin API (port 9070) answers with the status and \`{"message": "…", "restate_code": null}\`;
  some errors have a code of Restate there. The header \`stet-error\` has the code.
  For a malformed field of the body, \`stet-error-details\` has \`reason=…\`, encoded like a form.
- Commands of \`stet\` print the message, then the code and what to do.
- The log has the code in the field \`code\`.

Most entries begin with the error's status and its code of Restate. Errors of snapshots and nodes
can also cause a 503. After a *retryable* error, or the status 429 or 503, the same request may
succeed later. You can always send a call with an \`idempotency-key\` again: it runs once.`;

/** Every error, what it means and what to do. */
export function errorsPage(): string {
  return [
    INTRODUCTION,
    "## By status",
    "The gRPC status in parentheses applies unless the error's entry names another.",
    byStatus(),
    ...ANSWERS.flatMap((group) => printGroup(group, statusesOf)),
    ...FOR_OPERATORS.flatMap((group) => printGroup(group, () => "")),
    ATTEMPTS,
    ...attemptCodes(),
    RESTATE,
    restateCodes(),
    CONDITIONS,
    ...conditions(),
  ].join("\n\n");
}

const BY_STATUS = Map.groupBy(
  ANSWERS.flatMap(([, group]) => Object.entries(group)),
  ([, { status }]) => status,
);

/** For callers who know the status, and not the code. */
function byStatus(): string {
  return [...BY_STATUS]
    .sort(([left], [right]) => left - right)
    .map(([status, same]) => {
      const codes = same.map(([code]) => code).join(", ");
      const grpc = usualGrpc(status);
      const title = grpc === undefined ? status : `${status} (${grpc})`;
      return `- ${wrap(`${title}: ${codes}`, "  ")}`;
    })
    .join("\n");
}

/** Returns the gRPC status that more than half of the errors with an HTTP status have. */
function usualGrpc(status: ErrorDefinition["status"]): string | undefined {
  const errors = BY_STATUS.get(status) ?? [];
  const byGrpc = Map.groupBy(errors, ([, { grpc }]) => grpc);
  return [...byGrpc].find(([, same]) => same.length > errors.length / 2)?.[0];
}

function statusesOf({ status, grpc }: ErrorDefinition): string {
  return grpc === usualGrpc(status) ? `${status}` : `${status}, gRPC ${grpc}`;
}

function printGroup(
  [title, errors]: Group,
  statusOf: (definition: ErrorDefinition) => string,
): string[] {
  const entries = Object.entries(errors).map(([code, definition]) => {
    const { meaning, advice, restateCode = "", retryable } = definition;
    const facts = [statusOf(definition), restateCode, retryable ? "retryable" : ""];
    return printEntry(code, [meaning, advice], facts.filter((fact) => fact !== "").join(", "));
  });
  return [`## ${title}`, ...entries];
}

const ATTEMPTS = `## Why attempts fail

The console, \`stet invocations\` and \`last_failure_error_code\` of \`sys_invocation\` show why an
attempt of a handler failed. The codes that begin with RT are those of Restate.`;

function attemptCodes(): string[] {
  return Object.entries(ATTEMPT_CODES).map(([code, { meaning, advice }]) =>
    printEntry(code, [meaning, advice], ""),
  );
}

const RESTATE = `## Other codes of Restate

Besides the codes in the entries above, the admin API and the log use these, for clients and
dashboards that know them.`;

function restateCodes(): string {
  const errors = [...BY_STATUS.values()].flat();
  const named = new Set<string | undefined>(errors.map(([, { restateCode }]) => restateCode));
  const others = Object.entries(RESTATE_CODES).filter(([code]) => !named.has(code));
  return table(["code", "what has happened"], others);
}

const CONDITIONS = `## Conditions of a node

A node reports its problems in \`/health\`, in \`stet cluster health\`, in the log, and as
\`stet_condition{code="…"}\` in the metrics. Each entry begins with its severity. A *notice* may be
intended: \`/health\` lists it under \`notices\`, and \`stet cluster health\` prints it on standard
error and still exits with 0.`;

function conditions(): string[] {
  const kinds: readonly (readonly [string, ConditionKind])[] = Object.entries(CONDITION_KINDS);
  return kinds.map(([code, { severity, meaning, action }]) => {
    return printEntry(`Condition ${code}`, [meaning, action], severity);
  });
}

function printEntry(title: string, sentences: readonly string[], facts: string): string {
  const lead = facts === "" ? [] : [`**${capitalized(facts)}.**`];
  return `### ${title}\n\n${wrap([...lead, ...sentences.map(sentence)].join(" "))}`;
}
