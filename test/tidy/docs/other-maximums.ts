/** The rows of the page of maximums about the cluster's documents, and about single requests. */
import { formatMaximum, MAXIMUMS } from "#node/health/maximums";
import { table } from "./markdown.ts";
import { type Limit, mergeRows } from "./maximum-values.ts";

const SCHEMA = "src/runtime/schema";
const ADMIN = "src/api/admin";
const ROUTES = "src/api/admin/routes";
const FILTER = "src/core/filter-words/parse-filter.ts";
const REFUSED = "refused";
const FULL = "REGISTRY_FULL";
const BUSY = "TOO_MANY_REQUESTS";

const GROWTH = `## As a cluster grows

These maximums count what exists now. From four fifths of one, \`stet cluster health\` shows the
notice \`MAXIMUM_NEAR\`, and its alert fires. The cluster stays healthy. Schedules, nodes and
the ids of nodes have no maximum. Destroy a key only when nobody needs its scope's data.`;

export function growthSection(): string {
  const rows = MAXIMUMS.map(([what, max, unit, , wayBack]) => [
    what,
    formatMaximum(max, unit),
    wayBack ? `\`stet ${wayBack}\`` : "nothing",
  ]);
  return `${GROWTH}\n\n${table(["what", "at most", "to make room"], mergeRows(rows))}`;
}

/** Reads rows of the form "what | file | constant | beyond". An indented line continues a row. */
function rows(text: string): readonly Limit[] {
  return text
    .trim()
    .split(/\n(?! )/)
    .map((row) => {
      const [what = "", file = "", name = "", beyond = REFUSED] = row.split(/\s+\|\s+/);
      return [what, [file, name], beyond];
    });
}

export const DEPLOYMENTS = rows(`
JSON of all deployments, [as Stet counts it](../deploying.md#remove-old-deployments)
  | ${SCHEMA}/registry-format.ts | PARTS_BYTES_MAX | ${FULL}
running releases | ${SCHEMA}/release-changes.ts | RUNNING_RELEASES_MAX | ${FULL}
changes of share in one release | ${SCHEMA}/release-changes.ts | CHANGES_MAX | ${FULL}
steps of a release | ${ADMIN}/release-request.ts | STEPS_MAX
all contracts | src/api/contracts/contract-document.ts | CONTRACTS_DOCUMENT_BYTES_MAX | ${FULL}
descriptors of one contract | src/api/contracts/read-contract.ts | NEEDED_BYTES_MAX
fields of a protobuf message | src/api/contracts/message-size.ts | FIELDS_MAX
levels of a JSON value over gRPC | src/api/ingress/grpc/json-value.ts | DEPTH_MAX
requests that wait for the handlers of one name that dial in
  | src/runtime/invoker/dial-in/dial-ins.ts | WAITING_MAX | the attempt fails
characters of a service's setting | ${ROUTES}/services.ts | FIELDS_CHARACTERS_MAX
ids that a replay check names | ${ROUTES}/replay.ts | IDS_MAX
calls in the sample of a replay check | src/core/api-types/replay-check.ts | REPLAY_SAMPLE_SIZE_MAX
calls in \`stet replay --sample\` | src/cli/admin/replay-command.ts | SAMPLE_MAX
`);

export const SCHEDULES = rows(`
schedules in one set | ${ROUTES}/schedules.ts | SET_MAX
schedules in a page | ${ROUTES}/schedules.ts | PAGE_MAX
single times of a schedule | ${ADMIN}/schedules/schedule-body.ts | TIMES_MAX
characters in the name of a schedule or set | ${ADMIN}/schedules/schedule-body.ts | NAME_LENGTH_MAX
`);

export const MORE_FLOW_CONTROL = rows(`
all rules and paused queues | ${SCHEMA}/rule-document.ts | RULE_DOCUMENT_BYTES_MAX | ${FULL}
a file of rules or schedules | src/platform/config/declaration-file.ts | RULES_FILE_BYTES_MAX
units of permits in one rule | ${ROUTES}/rules.ts | PERMIT_UNITS_MAX
parts of a limit key | src/runtime/calls/scope-checks.ts | LIMIT_KEY_COMPONENTS_MAX
calls that wait in one group | src/core/model/flow/group.ts | GROUP_CALLS_MAX
  | a debounce or batch runs early, and a singleton [refuses one](debounce.md)
`);

export const MORE_SUBSCRIPTIONS = rows(`
hosts in the source of an outbox | src/connectors/postgres-outbox/source-url.ts | SERVERS_MAX
`);

export const MORE_EVENTS = rows(`
all destinations and event rules
  | src/connectors/events/events-document.ts | EVENTS_DOCUMENT_BYTES_MAX | ${FULL}
concurrent deliveries that a destination may allow | ${ROUTES}/events.ts | CONCURRENCY_MAX
headers of a webhook | ${ROUTES}/events.ts | HEADERS_MAX
characters of a text in a destination or rule | ${ROUTES}/events.ts | TEXT_LENGTH_MAX
`);

export const MORE_STREAMS = rows(`
discarded drafts of a stream
  | src/core/state-machine/streams/drafts.ts | DISCARDED_MAX | STREAM_FULL
appends that wait for the log, on one node
  | src/runtime/streams/stream-service.ts | WAITING_BYTES_MAX | ${BUSY}
handlers that wait for one stream
  | src/core/state-machine/streams/waiting-reads.ts | WAITING_MAX | ${BUSY}
messages that a step has written and Stet has not taken yet
  | src/libraries/client/draft-writer.ts | QUEUED_BYTES_MAX | the write fails
`);

export const MORE_ACCESS = rows(`
all stored tokens | src/security/auth/token-list.ts | TOKENS_BYTES_MAX | ${FULL}
unexpired join tokens | src/security/ca/authority.ts | INVITATIONS_MAX | TOKENS_FULL
host names in a certificate | src/security/ca/authority.ts | HOSTS_MAX | INVALID_ARGUMENT
revoked certificates, at some 50 bytes for each name
  | src/security/ca/revocation-registry.ts | REVOCATIONS_BYTES_MAX | ${FULL}
roles with limits of one person | src/security/oidc/person.ts | GRANTS_MAX | ROLE_MISSING
patterns in one list of a role's rule | src/platform/config/role-rules-leaf.ts | PATTERNS_MAX
concurrent sign-ins on one node | src/security/oidc/sign-in-service.ts | AT_ONCE_MAX | ${BUSY}
`);

export const CLUSTER = rows(`
partitions | cluster/formation/bootstrap.ts | PARTITION_COUNT_MAX
objects in one listing of an object store
  | src/platform/object-store/object-store.ts | LISTED_OBJECTS_MAX | the listing fails
`);

export const ADMIN_REQUESTS = rows(`
levels of JSON in a body | src/platform/listener/json-excess.ts | JSON_DEPTH_MAX
ids in a batch or a bulk delete | ${ADMIN}/batch.ts | BATCH_IDS_MAX
invocations, objects or streams in a page | ${ROUTES}/invocation-lists.ts | LIMIT_MAX
invocations whose payloads one request reads | ${ROUTES}/view-result.ts | IDS_MAX
steps in a page of a journal | ${ROUTES}/view-journal.ts | STEPS_MAX
bytes in the preview of a step | ${ROUTES}/view-journal.ts | PREVIEW_MAX
invocations, objects or streams in a page | ${ROUTES}/view-objects.ts | PAGE_MAX
bytes in the preview of a state value, also in its history
  | ${ROUTES}/view-objects.ts | PREVIEW_MAX
bytes in the preview of a state value, also in its history
  | ${ROUTES}/view-state-history.ts | PREVIEW_MAX
invocations, objects or streams in a page | ${ROUTES}/view-streams.ts | PAGE_MAX
audit entries or dead letters in a page | ${ROUTES}/audit.ts | PAGE_MAX
audit entries or dead letters in a page | ${ROUTES}/dead-letters.ts | PAGE_MAX
levels in the usage of a limit | ${ROUTES}/limit-usage.ts | LEVELS_MAX
holders that it names | ${ROUTES}/limit-usage.ts | HOLDERS_MAX
characters of the amount or idempotency key of a give-back
  | ${ROUTES}/limit-levels.ts | TEXT_LENGTH_MAX
services that the change feed selects | ${ROUTES}/change-feed.ts | SERVICES_MAX
characters in the link of a saved view | ${ROUTES}/board.ts | LINK_LENGTH_MAX
characters of a note | ${ROUTES}/board.ts | NOTE_LENGTH_MAX
characters of a filter | ${FILTER} | TEXT_MAX
words of a filter | ${FILTER} | WORDS_MAX
values of one word | ${FILTER} | VALUES_MAX
levels of nesting in SQL
  | src/api/introspection/dialect/statement-reader.ts | DEPTH_MAX | QUERY_INVALID
chained operators in SQL
  | src/api/introspection/dialect/expression-parser.ts | CHAIN_MAX | QUERY_INVALID
chained joins or set operations in SQL
  | src/api/introspection/dialect/statement-reader.ts | CHAIN_MAX | QUERY_INVALID
waiting lists of one client | src/api/introspection/introspection.ts | LIST_QUERIES_MAX | ${BUSY}
open streams of changes, on one node | ${ADMIN}/views/event-stream.ts | STREAMS_MAX | ${BUSY}
clients that wait for changes, on one node
  | ${ADMIN}/views/live-responses.ts | CLIENTS_MAX | ${BUSY}
a response that a command reads | src/cli/admin/admin-client.ts | RESPONSE_BYTES_MAX | it fails
`);
