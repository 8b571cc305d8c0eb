/** Replays recorded calls against a deployment, as the nodes reach it. */

import { revealHeaders } from "#base/secret";
import type { ReplayReport } from "#core/api-types/replay-check";
import { countedAs, hasSkippedAll } from "#core/api-types/replay-check";
import type { InvocationId } from "#core/model/index";
import type { CallChoice, ReplayRequest } from "#runtime/replay-check/index";
import {
  type DeploymentConnection,
  type DiscoveredDeployment,
  findDeployment,
  lambdaSettingsOf,
} from "#runtime/schema/index";
import { seesPayloads } from "#security/permissions/roles";
import { AdminError } from "./admin-error.ts";
import type { AdminServices, QueryRunner } from "./admin-services.ts";
import { askThrough } from "./ask-rows.ts";
import { type Asker, findNeeds } from "./code-needs.ts";

/** New code, and which calls to replay against it. */
export interface ReplayCheck extends DeploymentConnection, Partial<CallChoice> {
  readonly ids?: readonly InvocationId[] | undefined;
  readonly discovered: DiscoveredDeployment;
  readonly onReplayed?: ReplayRequest["onReplayed"];
}

export const REPLAYED_CALLS = 1_000;
/** Calls that have not had their turn by then are skipped; proxies wait for a minute. */
export const REPLAY_CHECK_MS_MAX = 45_000;
/** Longer journals are skipped. */
export const REPLAYED_JOURNAL_BYTES_MAX = 16 * 1024 * 1024;
export const REPLAY_CHECKS_MAX = 2;
/** Problems that a refusal spells out. */
const PROBLEMS_SHOWN = 5;

/** Checks that are running, by the clock of their node: a process may have several nodes. */
const running = new WeakMap<object, number>();

/** @throws AdminError if the client may not have calls replayed, or this node cannot do it */
export function requireChecking(
  { introspection }: AdminServices,
  { roles }: Asker["identity"],
): QueryRunner {
  // The client chooses where journals go, and reads how they differ.
  if (!seesPayloads(roles)) {
    const text =
      "The replay check sends recorded payloads to the deployment: " +
      "it needs the role admin, or deployer together with operator";
    throw new AdminError("ROLE_INSUFFICIENT", text);
  }
  if (introspection !== undefined) return introspection;
  throw new AdminError("QUERY_UNAVAILABLE", "The replay check needs a node that answers SQL");
}

/** @throws AdminError if the client may not, or it cannot be known what the new code would do */
export async function checkReplay(
  services: AdminServices,
  check: ReplayCheck,
  { identity, signal }: Asker,
): Promise<ReplayReport> {
  const { post, clock, registry } = services;
  const introspection = requireChecking(services, identity);
  const { ReplayTarget, ReplayUnanswered, replayCalls } = await import(
    "#runtime/replay-check/index"
  );
  const others = running.get(clock) ?? 0;
  if (others >= REPLAY_CHECKS_MAX) {
    const text = `This node runs ${others} replay checks already; ask again when one has ended`;
    throw new AdminError("TOO_MANY_REQUESTS", text, { headers: { "retry-after": "5" } });
  }
  running.set(clock, others + 1);
  const { uri, secretUri, httpVersion, lambda, additionalHeaders, discovered, ...choice } = check;
  const place = { uri, secretUri, httpVersion, lambda: lambdaSettingsOf({ lambda }, discovered) };
  const endMs = clock.monotonicMs() + REPLAY_CHECK_MS_MAX;
  const ended = new AbortController();
  const series = AbortSignal.any([signal, ended.signal]);
  try {
    return await replayCalls({
      ...choice,
      needs: (await findNeeds(services, { identity, signal }, choice.ids)).needs,
      replaces: findDeployment(registry.view().document, check, registry.routingHeaders)?.id,
      count: choice.count ?? REPLAYED_CALLS,
      ask: askThrough(introspection, series),
      target: new ReplayTarget(discovered, ({ headers, ...request }) =>
        post({
          ...request,
          ...place,
          series,
          headers: [...headers, ...revealHeaders(additionalHeaders)],
        }),
      ),
      journalBytesMax: REPLAYED_JOURNAL_BYTES_MAX,
      isOver: () => signal.aborted || clock.monotonicMs() > endMs,
    });
  } catch (cause) {
    if (signal.aborted) throw aborted();
    if (!(cause instanceof ReplayUnanswered)) throw cause;
    throw new AdminError("DEPLOYMENT_UNREACHABLE", cause.message, { cause });
  } finally {
    ended.abort();
    running.set(clock, (running.get(clock) ?? 1) - 1);
  }
}

/** @throws AdminError `REPLAY_FAILED` unless all replayed calls take the same steps there */
export async function requireReplay(
  services: AdminServices,
  check: ReplayCheck,
  asker: Asker,
): Promise<void> {
  const report = await checkReplay(services, check, asker);
  const { calls, failures, skipped, handlers } = report;
  // The check has ended early, and nothing may be changed on the strength of it.
  if (asker.signal.aborted) throw aborted();
  if (hasSkippedAll(report)) {
    const text = `None of ${skipped} calls could be replayed within the limits: use "stet replay"`;
    throw new AdminError("REPLAY_FAILED", text);
  }
  if (failures === 0) return;
  const problems = handlers.flatMap(({ handler, problems: found }) =>
    found.map(
      ({ kind, count, example, problem }) =>
        `${handler}, ${countedAs(kind, count)} such as ${example}: ${problem}`,
    ),
  );
  const summary = `Nothing was changed: ${failures} of ${calls} calls would fail with this code`;
  throw new AdminError("REPLAY_FAILED", [summary, ...problems.slice(0, PROBLEMS_SHOWN)].join("\n"));
}

function aborted(): AdminError {
  return new AdminError("REQUEST_ABORTED", "The request was aborted");
}
