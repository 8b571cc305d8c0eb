import { useRef } from "preact/hooks";
import type { StartPageOutlook } from "#core/api-types/overview";
import type { ClusterOverview } from "#core/api-types/server";
import { getCluster } from "../../api/cluster.ts";
import { getStartPageOutlook, getSummary } from "../../api/summary.ts";
import { livePollPauseMs } from "../../frame/other-tabs.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo } from "../../frame/router.ts";
import { oneLine, shortenIds } from "../../model/format.ts";
import { headlineOf, listIssues } from "../../model/issues.ts";
import { LoadStatus, ScreenReaderStatus } from "../../parts/sentence.tsx";
import { formatMinute } from "../../parts/time.tsx";
import { describeCluster, PauseNotice } from "../cluster/cluster-page.tsx";
import { BulkOperationProgress } from "../invocations/operation-line.tsx";
import { ActivityChart } from "./activity-chart.tsx";
import { GettingStartedGuide } from "./first-start.tsx";
import { HandlerStats } from "./handler-stats.tsx";
import { IndexingNotice } from "./indexing.tsx";
import { IssueList } from "./issue-list.tsx";
import { IssuePanel } from "./issue-panel.tsx";
import { ReleaseNotices } from "./release-notices.tsx";

const EVERY_MS = 5_000;
const CHANGES_SHOWN = 6;

/**
 * The start page: shows recent, current and upcoming runs, and the problems that need attention.
 */
export function NowPage() {
  const { value, problem } = useResource("summary", getSummary, livePollPauseMs).state.value;
  const cluster = useResource("cluster", getCluster, () => EVERY_MS).state.value.value;
  const { state, refresh } = useResource("outlook", getStartPageOutlook, () => EVERY_MS);
  const outlook = state.value.value;
  const as_of = useNodeTime([value?.as_of, outlook?.as_of]);
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="the summary" isPage />;
  const { handlers, indexing } = value;
  const { query } = currentView.value;
  const operation = query.get("operation");
  const causes = [...(outlook?.stalls ?? []), ...value.causes];
  const issues = listIssues({ causes, as_of }, outlook?.failing_schedules ?? []);
  const chosen = issues.find(({ fingerprint }) => fingerprint === query.get("cause"));
  const shown = chosen ?? issues[0];
  const notices = (
    <>
      <LoadStatus problem={problem ?? state.value.problem} />
      <PauseNotice cluster={cluster} />
      <ReleaseNotices releases={outlook?.releases ?? []} />
      <IndexingNotice indexing={indexing} />
    </>
  );
  if (handlers.length + issues.length === 0 && indexing === null) {
    return <GettingStartedGuide>{notices}</GettingStartedGuide>;
  }
  const isRestWell =
    outlook !== undefined && cluster !== undefined && describeCluster(cluster).tone === "plain";
  const { strong, rest, state: tone, lead } = headlineOf(value, issues, isRestWell);
  return (
    <div class="now">
      <header>
        <h1>
          <span class={tone && "toned"} data-state={tone}>
            {strong}
          </span>
          {rest}
        </h1>
        <ScreenReaderStatus text={strong} />
        <p class="lead">{lead}</p>
        {cluster !== undefined && <ClusterLine cluster={cluster} />}
      </header>
      {notices}
      <ActivityChart summary={value} outlook={outlook} />
      {operation !== null && <BulkOperationProgress key={operation} id={operation} />}
      {shown !== undefined && (
        <div class="split">
          <IssueList issues={issues} chosen={shown} />
          <IssuePanel
            key={shown.fingerprint}
            issue={shown}
            changes={outlook?.changes ?? []}
            onMark={refresh}
          />
          <Changes outlook={outlook} />
        </div>
      )}
      {handlers.length > 0 && <HandlerStats summary={value} />}
      {shown === undefined && <Changes outlook={outlook} />}
    </div>
  );
}

/**
 * Estimates the node's current time from the timestamps of its responses, regardless of the
 * browser's clock. The timestamps alone are not enough: responses stay the same while nothing
 * happens, but queues keep ageing.
 */
function useNodeTime(stamps: readonly (string | undefined)[]): string {
  const aheadMs = useRef(Number.NEGATIVE_INFINITY);
  const nowMs = Date.now();
  const seen = stamps.flatMap((stamp) => (stamp === undefined ? [] : Date.parse(stamp) - nowMs));
  aheadMs.current = Math.max(aheadMs.current, ...seen);
  return new Date(nowMs + aheadMs.current).toJSON() ?? "";
}

function ClusterLine({ cluster }: { readonly cluster: ClusterOverview }) {
  const { strong, rest, tone } = describeCluster(cluster);
  return (
    <a class={`soft small tone-${tone}`} href={linkTo(["cluster"])}>
      {/cluster/.test(strong) ? strong : `Cluster: ${strong}`}
      {rest}
    </a>
  );
}

function Changes({ outlook }: { readonly outlook: StartPageOutlook | undefined }) {
  if (outlook === undefined || outlook.changes.length === 0) return null;
  return (
    <section>
      <h2 class="caption">Recent changes</h2>
      <ol class="sheet changes">
        {outlook.changes.slice(0, CHANGES_SHOWN).map(({ at, text, by }) => (
          <li key={at + text}>
            <time class="soft" title={at}>
              {formatMinute(at)}
            </time>
            <span class="users">{oneLine(shortenIds(text))}</span>
            <span class="soft users">{oneLine(by ?? "")}</span>
          </li>
        ))}
      </ol>
    </section>
  );
}
