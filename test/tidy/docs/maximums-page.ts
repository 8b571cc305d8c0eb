import { ACCESS } from "./access-maximums.ts";
import { ENCRYPTION } from "./encryption-maximums.ts";
import { FLOW_CONTROL } from "./flow-maximums.ts";
import { table } from "./markdown.ts";
import { type Limit, linked, mergeRows, printSource } from "./maximum-values.ts";
import {
  ADMIN_REQUESTS,
  CLUSTER,
  DEPLOYMENTS,
  growthSection,
  MORE_ACCESS,
  MORE_EVENTS,
  MORE_FLOW_CONTROL,
  MORE_STREAMS,
  MORE_SUBSCRIPTIONS,
  SCHEDULES,
} from "./other-maximums.ts";
import { TOOLS } from "./tool-maximums.ts";

const INTRODUCTION = `# Maximum sizes and counts

The column "beyond" gives the outcome, or the [code](../errors.md) of the refusal.
A size beside a count is for all items together. Linked values are defaults.
[Flow control](../flow-control.md) sets your own limits on concurrency, rates and budgets.
Nodes below 2 GiB have [lower bounds for its memory](../sizing.md#memory).`;

const JOURNALS = `The library [records results as JSON](../library.md#steps),
in Python [by their types](../library-python.md). It has its own maximums for
[a fan-out](fan-out.md#maximums).

## Journals

A journal has no maximum; see [long loops](../long-loops.md). The console, the admin API, tracing
and the search for stalls read a long journal in pages of 1 MiB. These hold more of it at once:

| what | holds |
|---|---|
| a restart or rerun from a step, and the check of its state | all the steps that it keeps |
| the search for deadlocks | the calls that have no result yet, and the ids of all callees |
| the history of an object's state | 16 MiB of a journal's values, and 120 bytes of each other |`;

const CALLS: readonly Limit[] = [
  ["body of a call", "ingress.request-size-limit", "PAYLOAD_TOO_LARGE"],
  [
    "body of a read, such as a status or health check",
    ["src/api/ingress/http/ingress-request.ts", "READ_ONLY_REQUEST_BYTES_MAX"],
    "PAYLOAD_TOO_LARGE",
  ],
  [
    "fields of a built-in gRPC request",
    ["src/api/ingress/grpc/ingress-message.ts", "FIELDS_MAX"],
    "INVALID_ARGUMENT",
  ],
  [
    "headers of a call",
    ["src/api/ingress/http1/request-head.ts", "HEADERS_COUNT_MAX"],
    "HEADERS_TOO_LARGE",
  ],
  [
    "headers of a call",
    ["src/api/ingress/http1/request-parser.ts", "HEAD_BYTES_MAX"],
    "HEADERS_TOO_LARGE",
  ],
  [
    "path of a call",
    ["src/api/ingress/http1/request-head.ts", "TARGET_BYTES_MAX"],
    "TARGET_TOO_LONG",
  ],
  [
    "concurrent calls of one HTTP/2 connection",
    "ingress.http2-max-concurrent-streams",
    "they wait",
  ],
  [
    "calls that wait to start on one node, in a burst; [fewer if it lasts](../sizing.md#overload)",
    ["src/runtime/partition/admission.ts", "WAITING_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "their bodies; twice as much with calls that other nodes forward",
    ["src/runtime/partition/admission.ts", "WAITING_BYTES_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "bodies arriving at one port, of callers or dial-ins; each",
    ["src/api/ingress/ingress.ts", "BODIES_BYTES_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "unread responses at one port; above half, a stall of 10 s disconnects",
    ["src/api/ingress/ingress.ts", "ANSWERS_BYTES_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "calls on one node that wait for a partition leader",
    ["src/runtime/partition/routing/leader-waits.ts", "NODE_BYTES_MAX"],
    "PARTITION_UNAVAILABLE",
  ],
  [
    "those for one partition, after waiting 3 s",
    ["src/runtime/partition/routing/leader-waits.ts", "PARTITION_BYTES_MAX"],
    "PARTITION_UNAVAILABLE",
  ],
  [
    "scope, and each part of a limit key, in characters",
    ["src/core/model/ids/scope-name.ts", "VALUE_BYTES_MAX"],
    "INVALID_ARGUMENT",
  ],
  [
    "retention of results with an idempotency key",
    "default-idempotency-retention",
    "they run again",
  ],
];
const HANDLERS: readonly Limit[] = [
  [
    "a handler's message: a result or state value",
    "worker.invoker.message-size-limit",
    "the attempt fails; with a library, it is [the last](retries.md#after-a-failed-attempt)",
  ],
  ["running invocations on one node", "worker.invoker.concurrent-invocations-limit", "they wait"],
  [
    "waiting invocations of a service in memory, on one node",
    ["src/runtime/invoker/resource-limits.ts", "WAITING_MAX"],
    "they [wait on disk](sizing.md#long-queues); calls that a limit has admitted get twice as many",
  ],
  [
    "retries of a service that wait in memory for a limit, on one node",
    ["src/runtime/invoker/resource-limits.ts", "WAITING_MAX"],
    "they wait on disk, and keep their position in the limit's queue",
  ],
  [
    "a request to a [Lambda function](lambda.md#payload-limits), compressed and in base64",
    ["src/runtime/invoker/transport/lambda/lambda-event.ts", "LAMBDA_PAYLOAD_BYTES_MAX"],
    "the attempt fails",
  ],
  [
    "a request to it before compression, or a result after decompression",
    ["src/runtime/invoker/transport/lambda/lambda-event.ts", "LAMBDA_BODY_BYTES_MAX"],
    "the attempt fails",
  ],
  [
    "messages of all running invocations",
    "worker.invoker.memory-limit",
    "they wait, or are retried",
  ],
  [
    "journals over 1 MiB that one node replays to a deployment at a time; a larger one runs alone",
    ["src/runtime/invoker/execution/replay-memory.ts", "DEPLOYMENT_BYTES_MAX"],
    "they wait",
  ],
  [
    "results that a running handler has not read",
    ["src/runtime/invoker/execution/request-writer.ts", "UNSENT_BYTES_MAX"],
    "Stet asks it to suspend, and resumes it",
  ],
  [
    "messages between partitions in memory, on one node, besides one large message",
    ["src/runtime/partition/leadership/outbox-queue.ts", "NODE_BYTES_MAX"],
    "they [wait on disk](../sizing.md#overload)",
  ],
  [
    "extra memory for each pair of partitions",
    ["src/runtime/partition/leadership/outbox-queue.ts", "RESERVED_BYTES"],
    "they wait on disk",
  ],
  [
    "time that a handler may run without a message",
    "worker.invoker.inactivity-timeout",
    "Stet asks it to suspend",
  ],
  [
    "time that it then has to suspend",
    "worker.invoker.abort-timeout",
    "Stet ends the attempt, and retries",
  ],
  [
    "failed attempts until an invocation pauses",
    "default-retry-policy.max-attempts",
    "it waits for an operator",
  ],
  ["retention of results and journals", "default-journal-retention", "they are deleted"],
];
const SUBSCRIPTIONS: readonly Limit[] = [
  [
    "subscriptions with their options",
    ["src/connectors/subscriptions/subscription-service.ts", "SUBSCRIPTIONS_MAX"],
    "REGISTRY_FULL",
  ],
  [
    "subscriptions with their options",
    ["src/connectors/subscriptions/subscription-registry.ts", "SUBSCRIPTIONS_DOCUMENT_BYTES_MAX"],
    "REGISTRY_FULL",
  ],
  [
    "properties of a Kafka cluster",
    ["src/connectors/kafka/properties.ts", "PROPERTIES_BYTES_MAX"],
    "KAFKA_PROPERTIES_INVALID",
  ],
  [
    "properties of all Kafka clusters",
    ["src/connectors/kafka/cluster-registry.ts", "KAFKA_DOCUMENT_BYTES_MAX"],
    "REGISTRY_FULL",
  ],
  [
    "a Kafka record, or a row of an outbox",
    "ingress.request-size-limit",
    "it cannot become a call",
  ],
  [
    "its key, in bytes",
    ["src/connectors/subscriptions/source-call.ts", "KEY_LENGTH_MAX"],
    "it cannot become a call",
  ],
  [
    "its headers",
    ["src/connectors/subscriptions/source-call.ts", "HEADERS_MAX"],
    "it cannot become a call",
  ],
  [
    "call groups whose last record a node remembers, over all sources",
    ["src/runtime/submit/recent-records.ts", "RECENT_MAX"],
    "the next record of the oldest group does not wait for that one",
  ],
  [
    "rows of an outbox that count as its lag",
    ["src/connectors/postgres-outbox/outbox-table.ts", "COUNTED_MAX"],
    "the lag shows no more",
  ],
];
const EVENTS: readonly Limit[] = [
  [
    "destinations",
    ["src/connectors/events/events-document.ts", "DESTINATIONS_MAX"],
    "EVENT_SETTINGS_FULL",
  ],
  [
    "event rules",
    ["src/connectors/events/events-document.ts", "EVENT_RULES_MAX"],
    "EVENT_SETTINGS_FULL",
  ],
  [
    "a result in the event of a rule",
    ["src/core/state-machine/event-rules.ts", "RESULT_BYTES_MAX"],
    "it is left out",
  ],
  [
    "the answer to a webhook",
    ["src/connectors/events/webhook.ts", "ANSWER_BYTES_MAX"],
    "the rest is not read",
  ],
];

const ADMIN: readonly Limit[] = [
  [
    "body of a request",
    ["cluster/base/tool-requests.ts", "DEFAULT_REQUEST_BYTES_MAX"],
    "PAYLOAD_TOO_LARGE",
  ],
  [
    "body with SQL, lists, options or payloads",
    ["src/api/admin/body-size.ts", "LARGE_BODY_BYTES_MAX"],
    "PAYLOAD_TOO_LARGE",
  ],
  ["values of JSON in a body", ["src/api/admin/body-size.ts", "VALUES_MAX"], "PAYLOAD_TOO_LARGE"],
  [
    "the same with lists or options, not with payloads",
    ["src/api/admin/body-size.ts", "LIST_VALUES_MAX"],
    "PAYLOAD_TOO_LARGE",
  ],
  [
    "large bodies of concurrent reads, on one node",
    ["src/api/admin/body-size.ts", "READ_BODY_BUDGET_BYTES"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "the same for changes",
    ["src/api/admin/body-size.ts", "WRITE_BODY_BUDGET_BYTES"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "reads of over 1 KiB that wait to be parsed",
    ["src/platform/listener/body-throttle.ts", "WAITING_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "such requests that need no token, as to sign in",
    ["src/platform/listener/body-throttle.ts", "ANONYMOUS_WAITING_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  ["a file that a command reads", ["src/cli/read-input.ts", "FILE_BYTES_MAX"], "refused"],
  [
    "searched part of each input and result",
    ["src/runtime/partition/sql-index-feed/index-rows.ts", "SEARCHED_PAYLOAD_BYTES_MAX"],
    "the rest is not found",
  ],
  [
    "business fields of a service",
    ["src/core/model/json/about-fields.ts", "ABOUT_FIELDS_MAX"],
    "the others are not shown",
  ],
  [
    "inputs that the filter word `about:` reads",
    ["src/api/admin/views/filter-by-fields.ts", "CANDIDATES_MAX"],
    "refused",
  ],
  [
    "rows that a query reads without the index",
    ["src/api/introspection/introspection.ts", "ROWS_MAX"],
    "QUERY_FAILED",
  ],
  [
    "entries that a query of `sys_journal` reads",
    ["src/api/introspection/queries/query-handle.ts", "ENTRIES_MAX"],
    "QUERY_FAILED",
  ],
  [
    "failed attempts that `sys_step` reads",
    ["src/api/introspection/step-rows.ts", "FAILURES_MAX"],
    "QUERY_FAILED",
  ],
  [
    "open steps of one journal in `sys_step`",
    ["src/api/introspection/step-rows.ts", "OPEN_BYTES_MAX"],
    "QUERY_FAILED",
  ],
  [
    "the last entries of a journal, newest first",
    ["src/api/introspection/journal-decoder.ts", "TAIL_BYTES_MAX"],
    "QUERY_FAILED",
  ],
  ["memory of all queries", "admin.query-engine.memory-size", "QUERY_FAILED"],
  [
    "extra memory of the query process during a query",
    ["src/api/introspection/process/memory-budget.ts", "OVERHEAD_BYTES_MAX"],
    "QUERY_FAILED",
  ],
  ["time of a query, list or search", "admin.query-engine.timeout", "QUERY_FAILED"],
  [
    "waiting queries of one client",
    ["src/api/introspection/introspection.ts", "QUEUE_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "words and values in a SQL statement",
    ["src/api/introspection/dialect/statement-reader.ts", "TOKENS_MAX"],
    "QUERY_INVALID",
  ],
  [
    "concurrent replay checks on one node",
    ["src/api/admin/replay-check.ts", "REPLAY_CHECKS_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "time of a replay check on a node",
    ["src/api/admin/replay-check.ts", "REPLAY_CHECK_MS_MAX"],
    "the other calls are [not checked](changing-code.md#calls-that-are-not-checked)",
  ],
  [
    "a journal in a replay check; less on a small node",
    ["src/core/api-types/replay-check.ts", "REPLAYED_JOURNAL_BYTES_MAX"],
    "its call is [not checked](changing-code.md#calls-that-are-not-checked)",
  ],
  [
    "ids in one request that changes many",
    ["src/api/admin/routes/operations.ts", "IDS_MAX"],
    "INVALID_ARGUMENT",
  ],
  [
    "changes of an operation per second",
    ["src/api/admin/routes/operations.ts", "PER_SECOND_MAX"],
    "INVALID_ARGUMENT",
  ],
  ["saved views", ["src/api/admin/board/board.ts", "SAVED_VIEWS_MAX"], "BOARD_FULL"],
  ["known causes", ["src/api/admin/board/board.ts", "KNOWN_CAUSES_MAX"], "BOARD_FULL"],
  [
    "all saved views together",
    ["src/api/admin/board/shared-list.ts", "LIST_BYTES_MAX"],
    "REGISTRY_FULL",
  ],
  ["paused queues", ["src/runtime/schema/rule-document.ts", "PAUSED_QUEUES_MAX"], "RULE_BOOK_FULL"],
  [
    "waiting operations",
    ["src/api/admin/bulk/operation-service.ts", "WAITING_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  [
    "input of a schedule",
    ["src/api/admin/schedules/read-schedule.ts", "PAYLOAD_BYTES_MAX"],
    "PAYLOAD_TOO_LARGE",
  ],
  [
    "sign-in sessions",
    ["src/security/oidc/session-registry.ts", "SESSIONS_MAX"],
    "the oldest sessions end",
  ],
  [
    "sessions of one person",
    ["src/security/oidc/session-registry.ts", "SESSIONS_MAX_PER_PERSON"],
    "their oldest session ends",
  ],
  ["size of the audit log", "audit.max-size", "its oldest entries are removed"],
  ["age of entries in the audit log", "audit.retention", "they are removed"],
  [
    "readers of the change feed at a node",
    ["src/connectors/change-feed/change-feed.ts", "READERS_MAX"],
    "TOO_MANY_REQUESTS",
  ],
];

const EXPIRY: readonly Limit[] = [
  [
    "concurrent expiry handlers per service and partition",
    ["src/core/state-machine/objects/expiry.ts", "EXPIRY_HANDLERS_MAX"],
    "further objects wait",
  ],
  [
    "time in which none of them ends",
    ["src/runtime/partition/leadership/tasks/object-task.ts", "STUCK_MS"],
    "the condition `EXPIRY_STUCK`",
  ],
  [
    "objects that one page of a count reads, about",
    ["src/api/admin/expiry-forecast.ts", "PAGE_ROWS_MAX"],
    "the page has a `next_page`",
  ],
  [
    "time of such a page, about",
    ["src/api/admin/expiry-forecast.ts", "PAGE_MS_MAX"],
    "the page has a `next_page`",
  ],
];

const STREAMS: readonly Limit[] = [
  ["an append", "streams.max-append-size", "PAYLOAD_TOO_LARGE"],
  ["a stream", "streams.max-stream-size", "STREAM_FULL"],
  ["its name, in bytes", ["src/core/model/streams/stream.ts", "NAME_BYTES_MAX"], "INVALID_PATH"],
  ["its producers", "streams.max-producers", "STREAM_FULL"],
  [
    "`Producer-Id` and `Stream-Seq`, in characters",
    ["src/api/ingress/streams/write-headers.ts", "LABEL_LENGTH_MAX"],
    "INVALID_ARGUMENT",
  ],
  [
    "a content type, in characters",
    ["src/api/ingress/streams/write-headers.ts", "CONTENT_TYPE_LENGTH_MAX"],
    "INVALID_ARGUMENT",
  ],
  [
    "appends while one draft is open",
    ["src/core/state-machine/streams/stream-edit.ts", "DRAFT_APPENDS_MAX"],
    "STREAM_FULL",
  ],
  [
    "appends while one draft is open",
    ["src/core/state-machine/streams/stream-edit.ts", "DRAFT_BYTES_MAX"],
    "STREAM_FULL",
  ],
  [
    "appends that wait for the log, on one node",
    ["src/runtime/streams/stream-service.ts", "WAITING_WRITES_MAX"],
    "TOO_MANY_REQUESTS",
  ],
  ["readers at one node", "streams.max-readers", "TOO_MANY_REQUESTS"],
  ["time after the last append, without a TTL", "streams.retention", "the stream is deleted"],
];

const BACKUPS: readonly Limit[] = [
  ["retained backups, without `keep-for`", "backup.keep-last", "the oldest are removed"],
  [
    "retained backups, with `keep-for`",
    ["src/backup/backups/retention.ts", "BACKUPS_MAX"],
    "the oldest are removed",
  ],
  [
    "attempts of one backup",
    ["src/backup/backups/backup-controller.ts", "ATTEMPTS_MAX"],
    "BACKUP_NOT_COMPLETED",
  ],
  [
    "moments that wait for the log archive",
    ["src/backup/backups/log-archiver.ts", "WAITING_CUTS_MAX"],
    "every other one is dropped",
  ],
];

const [LISTS, QUERY, SCAN] = ["object-lists", "read-query", "list-inspector"].map(
  (name) => `src/runtime/objects/${name}.ts`,
) as [string, string, string];

const OBJECT_LISTS: readonly Limit[] = [
  ["fields of an index", ["src/core/model/json/about-fields.ts", "ABOUT_FIELDS_MAX"], "refused"],
  [
    "characters of a text in an index",
    ["src/core/model/services/object-settings.ts", "INDEX_TEXT_LENGTH_MAX"],
    "a hash replaces the rest",
  ],
  ["a query", [QUERY, "LIST_QUERY_BYTES_MAX"], "refused"],
  ["objects in a page", [QUERY, "PAGE_MAX"], "INVALID_ARGUMENT"],
  [
    "characters of their keys and values",
    ["src/runtime/objects/list-query.ts", "PAGE_CHARACTERS_MAX"],
    "the page ends early",
  ],
  [
    "entries of a partition that one page searches, roughly",
    ["src/runtime/objects/search-index.ts", "WALKED_MAX"],
    "the page ends early",
  ],
  [
    "entries of a partition that one page searches, roughly",
    ["src/runtime/objects/search-index.ts", "WALKED_BYTES_MAX"],
    "the page ends early",
  ],
  ["concurrent requests to partitions, on one node", [LISTS, "IN_FLIGHT_MAX"], "TOO_MANY_REQUESTS"],
  [
    "values of a scope's encrypted state, with keys",
    [SCAN, "ENCRYPTED_ROWS_MAX"],
    "LIST_TOO_LARGE",
  ],
  [
    "values of a scope's encrypted state, with keys",
    [SCAN, "ENCRYPTED_BYTES_MAX"],
    "LIST_TOO_LARGE",
  ],
  [
    "the wait for other lists of the scope, under encryption",
    ["src/runtime/objects/scan-queue.ts", "WAIT_MS_MAX"],
    "TOO_MANY_REQUESTS",
  ],
];

const BEFORE_JOURNALS = { Calls: CALLS, Handlers: HANDLERS };
const AFTER_JOURNALS = {
  Deployments: DEPLOYMENTS,
  "Flow control": [...FLOW_CONTROL, ...MORE_FLOW_CONTROL],
  Schedules: SCHEDULES,
  Subscriptions: [...SUBSCRIPTIONS, ...MORE_SUBSCRIPTIONS],
  "Outgoing events": [...EVENTS, ...MORE_EVENTS],
  Streams: [...STREAMS, ...MORE_STREAMS],
  "State that expires": EXPIRY,
  "Lists of objects": OBJECT_LISTS,
  "MCP tools": TOOLS,
  Tokens: [...ACCESS, ...MORE_ACCESS],
  Cluster: CLUSTER,
  "Encryption keys": ENCRYPTION,
  Backups: BACKUPS,
  "Admin API": [...ADMIN, ...ADMIN_REQUESTS],
};

/** Returns the constants on the page, as "file NAME". */
export function listedConstants(): ReadonlySet<string> {
  const limits = Object.values({ ...BEFORE_JOURNALS, ...AFTER_JOURNALS }).flat();
  return new Set(limits.map(([, source]) => [source].flat().join(" ")));
}

/** What there may be at most, with what happens beyond. */
export function maximumsPage(): string {
  const print = ([title, limits]: [string, readonly Limit[]]): string => {
    const rows = limits.map(([what, source, beyond]) => [
      what,
      printSource(source),
      linked(beyond),
    ]);
    return `## ${title}\n\n${table(["what", "at most", "beyond"], mergeRows(rows))}`;
  };
  return [
    INTRODUCTION,
    growthSection(),
    ...Object.entries(BEFORE_JOURNALS).map(print),
    JOURNALS,
    ...Object.entries(AFTER_JOURNALS).map(print),
  ].join("\n\n");
}
