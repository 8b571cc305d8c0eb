import { useSignal } from "@preact/signals";
import type { InvocationList } from "#core/api-types/lists";
import { printFilterWord } from "#core/filter-words/index";
import { listInvocations } from "../../api/invocations.ts";
import { getServiceTraffic } from "../../api/summary.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { livePollPauseMs } from "../../frame/other-tabs.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, updateUrlQuery } from "../../frame/router.ts";
import { counted, formatDuration, oneLine } from "../../model/format.ts";
import { sum } from "../../model/issues.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { CallTargetLabel } from "../../parts/target.tsx";
import { Time } from "../../parts/time.tsx";
import { BusinessFields } from "../invocations/about.tsx";
import { IndexingNotice } from "../now/indexing.tsx";
import { ServiceMap } from "./service-map.tsx";

const ARRIVALS_SHOWN = 40;

/** The live page: shows calls as they arrive, and a map of the traffic between services. */
export function LivePage() {
  const { value, problem } = useResource("traffic", getServiceTraffic, livePollPauseMs).state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="the traffic" isPage />;
  const { routes, indexing } = value;
  const calls = sum(routes.map((route) => route.calls));
  const blocked = routes.filter((route) => route.blocked > 0);
  const blockedCount = sum(blocked.map((route) => route.blocked));
  const names = [...new Set(blocked.map((route) => oneLine(route.to, 40)))];
  const service = currentView.value.query.get("service");
  return (
    <>
      <h1 class="users">
        {calls === 0 ? "No calls" : counted(calls, "call")} in the last minute.{" "}
        {names.length > 0 && (
          <span class="tone-failed">
            {counted(blockedCount, "run is", "runs are")} blocked in{" "}
            {names.length > 2 ? `${names.length} services` : names.join(" and ")}.
          </span>
        )}
      </h1>
      <p class="lead">Select a service to follow its calls.</p>
      <LoadStatus problem={problem} />
      <IndexingNotice indexing={indexing} />
      <div class="split fills live">
        {routes.length > 0 ? (
          <ServiceMap routes={routes} chosen={service} />
        ) : (
          <p class="sheet empty">The map of services appears with the first call.</p>
        )}
        <Arrivals key={service} service={service} />
      </div>
    </>
  );
}

function Arrivals({ service }: { readonly service: string | null }) {
  const words = service === null ? "" : printFilterWord("service", [service]);
  const { value, problem } = useResource<InvocationList>(
    words,
    (signal, known) =>
      listInvocations({ show: words, limit: ARRIVALS_SHOWN, about: true }, signal, known),
    livePollPauseMs,
  ).state.value;
  const held = useSignal<InvocationList | undefined>(undefined);
  const hold = (): void => {
    held.value = held.value === undefined ? value : undefined;
  };
  useShortcuts([{ key: "p", does: "pause the list of calls, or continue", run: hold }]);
  const rows = (held.value ?? value)?.invocations;
  return (
    <aside class="sheet arrivals" aria-label="Latest calls">
      <header class="buttons">
        <h2 class="users">Latest calls{service !== null && ` to ${oneLine(service)}`}</h2>
        {service !== null && (
          <button type="button" onClick={() => updateUrlQuery({ service: undefined })}>
            All services
          </button>
        )}
        <button type="button" title="Key: p" onClick={hold}>
          {held.value === undefined ? "Pause" : "Continue"}
        </button>
      </header>
      <LoadStatus problem={problem} {...(rows === undefined && { waitsFor: "the calls" })} />
      {rows?.length === 0 && <p class="empty">Waiting for a call…</p>}
      <ol>
        {rows?.map((row) => (
          <li key={row.id}>
            <a href={linkTo(["invocations", row.id])} title={oneLine(row.sentence)}>
              <StateIcon state={row.state} />
              <span class="users">
                <CallTargetLabel of={row} /> <BusinessFields of={row} />
              </span>
              <span class="soft">
                {row.ended_at === null ? row.state : formatDuration(row.took_ms ?? 0)}
              </span>
              <Time at={row.created_at} />
            </a>
          </li>
        ))}
      </ol>
    </aside>
  );
}
