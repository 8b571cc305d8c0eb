/**
 * Presents flow-control limits and call groups whose queues have stalled as problem causes, for the
 * console's start page and `stet causes`.
 */
import { createHash } from "node:crypto";
import type { ProblemCause } from "#core/api-types/lists";
import { formatRfc3339 } from "#core/model/index";
import { sharedLimitMatcher } from "#runtime/calls/shared-limits";
import { describeStall, type Stall } from "#runtime/partition/index";
import type { SchemaView } from "#runtime/schema/index";
import { seesLimit } from "#security/permissions/rule-visibility";
import {
  isWithinRestrictions,
  mayListObjects,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";

const CAUSES_MAX = 50;
const FINGERPRINT_CHARACTERS = 12;

/**
 * Converts stalled limits and call groups to problem causes. A restricted token sees a cause only
 * if it may see the limit's or group's counters, and every call that the cause names.
 */
export function causesOfStalls(
  stalls: readonly Stall[],
  limits: TokenRestrictions | undefined,
  schema: SchemaView,
): readonly ProblemCause[] {
  const isShared = limits && sharedLimitMatcher(schema);
  // Whether the token may see a stall's count of waiting calls. For a call group, that needs the
  // right to list the service's objects, since the count may cover all keys.
  const seesCount = ({ kind, name, oldest: { target } }: Pick<Stall, "kind" | "name" | "oldest">) =>
    limits === undefined ||
    isShared === undefined ||
    (kind === "group"
      ? mayListObjects(limits, target.service, target)
      : seesLimit(limits, name, isShared));
  const isSeen = ({ kind, name, oldest, holders }: Stall) =>
    seesCount({ kind, name, oldest }) &&
    [oldest, ...holders.flatMap(({ call, awaited }) => (awaited ? [call, awaited] : [call]))].every(
      (call) =>
        call === undefined ? limits === undefined : isWithinRestrictions(limits, call.target),
    );
  const longestFirst = stalls.filter(isSeen).sort((a, b) => b.waiting - a.waiting);
  return longestFirst.slice(0, CAUSES_MAX).map(causeOf);
}

function causeOf(stall: Stall): ProblemCause {
  const { kind, name, waiting, oldest, holders } = stall;
  const { service, handler, scope } = oldest.target;
  const since = formatRfc3339(stall.sinceMs);
  const hash = createHash("sha256").update(`stalled ${kind} ${name}`).digest("hex");
  return {
    state: "queued",
    stalled: kind,
    fingerprint: hash.slice(0, FINGERPRINT_CHARACTERS),
    count: waiting,
    service,
    handler,
    key: null,
    ...(scope !== undefined && { scope }),
    lost_deployment: null,
    step: null,
    next_try_at: null,
    held_by: holders[0]?.id ?? null,
    message: describeStall(stall),
    since,
    first_at: since,
    last_at: since,
    history: [],
    trend: "steady",
    ids: [oldest.id],
    show: `id:${[oldest, ...holders].map(({ id }) => id).join()}`,
  };
}
