/**
 * Exports the load of each deployment, for autoscalers, and the traffic shares of running gradual
 * releases.
 */
import type { Metrics } from "#platform/telemetry/index";
import { type NodeInvoker, WORK_STATES } from "#runtime/invoker/index";
import { isReleaseRunning, lastReleaseChange } from "#runtime/schema/release";
import type { SchemaDocument, StoredDeployment } from "#runtime/schema/schema-document";

/** At most this many deployments are exported: first those with work, then the newest. */
const DEPLOYMENTS_MAX = 500;

/**
 * Registers the gauges for the invocations of each deployment, and for the shares of running
 * gradual releases.
 * @returns a function that recounts the invocations; call it before the metrics are printed
 */
export function observeDeployments(
  { invoker: families }: Metrics,
  document: () => Pick<SchemaDocument, "deployments" | "releases">,
  invoker: Pick<NodeInvoker, "work">,
): () => Promise<void> {
  let work: Awaited<ReturnType<NodeInvoker["work"]>> = new Map();
  families.deploymentInvocations.from(() => {
    const rankOf = ({ id }: StoredDeployment) => Number(work.has(id));
    return document()
      .deployments.toSorted((a, b) => rankOf(b) - rankOf(a) || b.createdAtMs - a.createdAtMs)
      .slice(0, DEPLOYMENTS_MAX)
      .flatMap(({ id, uri }) =>
        WORK_STATES.map((state) => {
          const count = Math.round(100 * (work.get(id)?.[state] ?? 0)) / 100;
          return [[id, uri.split("?", 1)[0] ?? uri, state], count] as const;
        }),
      );
  });
  families.releaseShare.from(() =>
    (document().releases ?? [])
      .filter(isReleaseRunning)
      .map((each) => [[each.deploymentId, each.address], lastReleaseChange(each).percent / 100]),
  );
  return async () => {
    work = await invoker.work();
  };
}
