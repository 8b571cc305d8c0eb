import { getEventSettings } from "../../api/events.ts";
import { getSummary } from "../../api/summary.ts";
import { livePollPauseMs } from "../../frame/other-tabs.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, navigate } from "../../frame/router.ts";
import { formatCount } from "../../model/format.ts";
import { EmptyState, PageHead } from "../../parts/page-head.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { type Column, Table } from "../../parts/table.tsx";
import { IndexingNotice } from "../now/indexing.tsx";
import { DeadLetters } from "./dead-letters.tsx";
import {
  type DestinationStats,
  describeDeliveries,
  destinationAddressOf,
  destinationStatsOf,
} from "./deliveries.ts";
import { DestinationPanel } from "./destination-panel.tsx";

const EVERY_MS = 10_000;

const COLUMNS: readonly Column<DestinationStats>[] = [
  [
    "Destination",
    (each) => (
      <>
        <StateIcon state={each.state} />{" "}
        <a class="ink" href={linkTo(["events", each.name])}>
          <b>{each.name}</b>
        </a>{" "}
        <span class="soft users">{destinationAddressOf(each)}</span>
      </>
    ),
    "grows",
  ],
  ["Delivered, last hour", ({ delivered }) => formatCount(delivered), "number extra"],
  [
    "Backlog",
    ({ backlog, failing }) => <Count of={backlog} tone={failing > 0 ? "failing" : "plain"} />,
    "number",
  ],
  ["Dead letters", ({ dead }) => <Count of={dead} tone="failed" />, "number"],
];

/**
 * The events page: lists the destinations of outgoing events, with their backlogs and dead letters.
 */
export function EventsPage() {
  const { value, problem } = useResource("events", getEventSettings, () => EVERY_MS).state.value;
  const counts = useResource("summary", getSummary, livePollPauseMs).state.value;
  const summary = counts.value;
  if (value === undefined || summary === undefined) {
    return <LoadStatus problem={problem ?? counts.problem} waitsFor="destinations" isPage />;
  }
  // Wait for the invocation index: until it is built, dead letters are not counted, and the page
  // would wrongly report that all is well.
  if (summary.indexing !== null) return <IndexingNotice indexing={summary.indexing} />;
  const all = value.destinations.map((each) => destinationStatsOf(each, summary));
  const chosen =
    all.find(({ name }) => name === currentView.value.path[1]) ??
    all.find(({ state }) => state !== "succeeded") ??
    all[0];
  return (
    <>
      <PageHead
        {...describeDeliveries(all)}
        lead="Stet retries each event until it is accepted, or becomes a dead letter."
      />
      <LoadStatus problem={problem ?? counts.problem} />
      {chosen === undefined ? (
        <EmptyState command="stet events destinations set billing --url https://example.com/hooks">
          Handlers and rules send events to a destination. This creates one, and prints its signing
          secret:
        </EmptyState>
      ) : (
        <div class="split">
          <div>
            <Table
              label="Destinations"
              rows={all}
              columns={COLUMNS}
              keyOf={({ name }) => name}
              stateOf={({ state }) => state}
              chosen={chosen}
              choose={({ name }) => navigate(linkTo(["events", name]), { replace: true })}
            />
            {chosen.dead > 0 && <DeadLetters {...chosen} />}
          </div>
          <DestinationPanel
            key={chosen.name}
            {...chosen}
            rules={value.rules.filter(({ destination }) => destination === chosen.name)}
          />
        </div>
      )}
    </>
  );
}

function Count({ of, tone }: { readonly of: number; readonly tone: string }) {
  return of === 0 ? <span class="soft">–</span> : <b class={`tone-${tone}`}>{formatCount(of)}</b>;
}
