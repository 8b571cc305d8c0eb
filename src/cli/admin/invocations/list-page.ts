import type { InvocationList } from "#core/api-types/lists";
import type { CommandRun } from "../../command.ts";
import type { AdminRequest } from "../admin-client.ts";

/** Polling interval while the index is being built. */
const PAUSE_MS = 500;
/** After this many polls without progress, the command says where to look for the cause. */
const STALLED_POLLS = 20;
/**
 * Remembers, for each client, the time (`behind_since`) in the last warning that the SQL index
 * lags. A command that sends many requests thus warns only once.
 */
const noted = new WeakMap<CommandRun["client"], string>();

type RequestContext = Pick<CommandRun, "client" | "environment" | "note">;
type Query = NonNullable<AdminRequest["query"]>;

export function fetchInvocationPage(run: RequestContext, query: Query): Promise<InvocationList> {
  return queryWhenIndexed(run, "/stet/invocations", query);
}

/**
 * Sends a request that depends on the SQL index, and polls until the index is complete. The server
 * builds the index at the first query after a start, and until then responses cover only some
 * invocations.
 */
export async function queryWhenIndexed<T extends Pick<InvocationList, "indexing" | "behind_since">>(
  run: RequestContext,
  path: string,
  query: Query = {},
): Promise<T> {
  const { terminal, pause } = run.environment;
  let [reached, stalledPolls] = [{ part: 0, invocations: 0 }, 0];
  for (;;) {
    const page = await run.client.call<T>(path, { query });
    const { indexing, behind_since } = page;
    terminal.status(indexing ? `The node builds its SQL index: ${percentOf(indexing.part)}` : "");
    if (behind_since !== undefined && behind_since !== noted.get(run.client)) {
      noted.set(run.client, behind_since);
      run.note(`The SQL index is behind: changes since ${behind_since} may be missing`);
    }
    if (!indexing) return page;
    if (indexing.part > reached.part || indexing.invocations > reached.invocations) {
      [reached, stalledPolls] = [indexing, 0];
    } else if (++stalledPolls === STALLED_POLLS) {
      // A restricted token sees progress only by whole partitions, so this may be no fault.
      const advice = "If that lasts, see stet cluster health, and check the disk space";
      run.note(`The SQL index shows no progress. ${advice}`);
    }
    await pause(PAUSE_MS);
  }
}

function percentOf(part: number): string {
  return `${Math.floor(part * 100)} %`;
}
