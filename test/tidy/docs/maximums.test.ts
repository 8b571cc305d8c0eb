// A constant beyond which Stet refuses is on the page of maximums, or has a reason here not to be.
import { expect, test } from "vitest";
import { blankCommentsAndTexts, readSources } from "../source-files.ts";
import { listedConstants } from "./maximums-page.ts";
import { findRefusingConstants } from "./refusing-constants.ts";

/** These bound how often Stet tries something, and not what a user may have. */
const RETRY_BOUND = /[ _](?:TRIES|RETRIES|ATTEMPTS|POLLS|REOPENINGS|RENEWALS|CHECKS)_MAX$/;

/** The entries are "file NAME", or the beginning of that. */
const EXEMPT: Readonly<Record<string, readonly string[]>> = {
  "a number type or a protocol sets it": [
    "cluster/base/duration-cursor.ts UINT64_MAX",
    "cluster/base/duration-units.ts INT64_MAX",
    "cluster/http2/",
    "src/cli/dev-command.ts PORT_MAX",
    "src/core/model/invocation-status.ts TIME_MS_MAX",
    "src/platform/config/leaf.ts FOLDER_NAME_MAX",
    "src/runtime/partition/routing/incoming-check.ts COMMAND_TYPE_MAX",
  ],
  "only malformed input or a defect reaches it": [
    "cluster/compression/compress.ts COMPRESSED_BYTES_MAX",
    "src/api/ingress/http/request-path.ts SLASHES_MAX",
    "src/api/ingress/http/target-body.ts VALUES_MAX",
    "src/api/ingress/http1/request-head.ts LENGTH_DIGITS_MAX",
    "src/api/ingress/http1/request-parser.ts EMPTY_LINES_MAX",
    "src/api/ingress/http1/request-parser.ts TRAILER_BYTES_MAX",
    "src/backup/snapshots/snapshot-format.ts JSON_BYTES_MAX",
    "src/cli/admin/deployments/public-key.ts PEM_BYTES_MAX",
    "src/cli/project/app-files.ts FILE_MIB_MAX",
    "src/core/api-types/import.ts IMPORT_ROWS_MAX",
    "src/libraries/testing/serve-tests.ts REQUEST_BYTES_MAX",
    "src/platform/google/id-tokens.ts TOKEN_LENGTH_MAX",
    "src/runtime/invoker/transport/proxy-tunnel.ts ANSWER_BYTES_MAX",
    "src/runtime/partition/processor.ts LOADS_PER_RECORD_MAX",
    "src/security/ca/join-cluster.ts ANSWER_BYTES_MAX",
  ],
  "it limits a wait": [
    "src/backup/backups/log-archiver.ts ARCHIVE_WAIT_MS_MAX",
    "src/cli/operator/commands/nodes.ts REMOVE_REQUESTS_MAX",
    "src/libraries/client/draft-writer.ts REQUEST_MS_MAX",
    "src/libraries/client/running-steps.ts REQUEST_SECONDS_MAX",
  ],
  "it refuses nothing, though it stands near a refusal": [
    "src/cli/admin/scopes/erase-scope.ts REFUSALS_MAX",
    "src/cli/import/journals.ts HELD_BYTES_MAX",
    "src/runtime/partition/leadership/attempt-input.ts MESSAGE_LENGTH_MAX",
    "src/runtime/replay-check/replay-calls.ts ALWAYS_ACCEPTED_BYTES_MAX",
    "src/runtime/submit/enter-record.ts MESSAGE_CHARACTERS_MAX",
    "src/security/oidc/person.ts NAME_LENGTH_MAX",
  ],
  "the page lists an equal or lower maximum": [
    "cluster/partitioning/key-range.ts PARTITION_COUNT_MAX",
    "src/cli/operator/operator-values.ts PARTITIONS_MAX",
    "src/node/ports/join-page.ts HOSTS_MAX",
  ],
  "its feature has a page of its own": [
    "src/libraries/handlers/fan-out.ts",
    "src/security/encryption/",
  ],
};

const refusing = findRefusingConstants(readSources("cluster", "src"));
const exempt = Object.values(EXEMPT).flat();

test("each constant that refuses is on the page of maximums, or exempt", () => {
  const listed = listedConstants();
  const missing = refusing
    .filter((each) => !listed.has(each) && !RETRY_BOUND.test(each))
    .filter((each) => !exempt.some((start) => each.startsWith(start)));

  expect(missing, "add a row to other-maximums.ts, or an entry to EXEMPT").toEqual([]);
});

test("each exemption is still needed", () => {
  expect(exempt.filter((start) => !refusing.some((each) => each.startsWith(start)))).toEqual([]);
});

test.each([
  ["if (n > A_MAX) throw new Error();", true],
  ["if (n > A_MAX) {\n  const text = 'no';\n  throw new Error(text);\n}", true],
  ["if (n <= A_MAX) return;\nthrow new Error();", true],
  ["requireCapacity(list, A_MAX);", true],
  ["const schema = z.string().max(A_MAX);", true],
  ["const size = Math.max(A_MAX, n);", false],
  ["if (n > A_MAX) list.shift();\nlist.push(n);", false],
])("%j refuses: %s", (use, refuses) => {
  const text = `const A_MAX = 1;\n${use}`;
  const file = { path: "a.ts", text, code: blankCommentsAndTexts(text) };

  expect(findRefusingConstants([file])).toEqual(refuses ? ["a.ts A_MAX"] : []);
});
