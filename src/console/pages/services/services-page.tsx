import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { HandlerSummary, InvocationSummary } from "#core/api-types/lists";
import type { ServiceReply } from "#core/api-types/registry";
import { declaredToolOf } from "#core/model/tools";
import { listServices } from "../../api/services.ts";
import { getSummary } from "../../api/summary.ts";
import { lazyLoadedPage } from "../../frame/on-demand.tsx";
import { livePollPauseMs } from "../../frame/other-tabs.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo } from "../../frame/router.ts";
import { toggle } from "../../frame/toggle.ts";
import { counted, escapeInvisible, formatDuration, oneLine, shortId } from "../../model/format.ts";
import { sum } from "../../model/issues.ts";
import { Card } from "../../parts/card.tsx";
import { EmptyState, PageHead } from "../../parts/page-head.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { Warnings } from "../../parts/warnings.tsx";
import { isLastDayRangeShown } from "../now/activity-chart.tsx";
import { HandlerStatsRow, HandlerStatsTable, loadBarScaleOf } from "../now/handler-stats.tsx";
import { CallForm } from "./call-form.tsx";
import { HandlerStepTimesCard } from "./handler-steps.tsx";
import { MetadataEffects } from "./in-force.tsx";
import { SettingTable } from "./setting-table.tsx";

/** Services are polled slowly: they change only on registration, and the response can be large. */
const EVERY_MS = 15_000;
/** The number of handlers shown at first. Some services have hundreds. */
const SHOWN = 20;
const KINDS = { Service: "Service", VirtualObject: "Object", Workflow: "Workflow" } as const;
const NO_PACE = { ended: 0, failed: 0, per_second: 0, median_ms: null, p95_ms: null };
const ToolsCard = lazyLoadedPage("ToolsCard", false);

export function ServicesPage() {
  const { state, refresh } = useResource("services", listServices, () => EVERY_MS);
  const summary = useResource("summary", getSummary, livePollPauseMs).state.value.value;
  const { value, problem } = state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="services" isPage />;
  const [, name] = currentView.value.path;
  const service = value.find((each) => each.name === name);
  if (service !== undefined) {
    return <OneService key={name} service={service} summary={summary} onChange={refresh} />;
  }
  if (name !== undefined) {
    return (
      <p class="sheet empty users">
        No service is called {escapeInvisible(name)}. <a href={linkTo(["services"])}>Show all</a>
      </p>
    );
  }
  return (
    <>
      <PageHead {...describe(value, summary)} tone="plain" />
      <LoadStatus problem={problem} />
      {value.length === 0 ? (
        <EmptyState command="stet deployments register http://localhost:9080">
          Start your service, then tell Stet its address:
        </EmptyState>
      ) : (
        <HandlerStatsTable>
          {value.map((each) => (
            <Handlers key={each.name} service={each} summary={summary}>
              <tr class="group">
                <td>
                  <a class="users" href={linkTo(["services", each.name])}>
                    <b>{oneLine(each.name)}</b>
                  </a>
                  <span class="small soft">
                    <Origin service={each} />
                  </span>
                </td>
              </tr>
            </Handlers>
          ))}
        </HandlerStatsTable>
      )}
    </>
  );
}

function describe(services: readonly ServiceReply[], summary: InvocationSummary | undefined) {
  if (services.length === 0) return { strong: "No service yet", rest: "." };
  const isDay = summary !== undefined && isLastDayRangeShown(summary);
  const paceOf = (each: HandlerSummary) => (isDay ? each.last_day : each.last_hour);
  const usualOf = (each: HandlerSummary) => paceOf(each).median_ms ?? 0;
  const all = summary?.handlers ?? [];
  const [slowest] = all.toSorted((left, right) => usualOf(right) - usualOf(left));
  const ended = counted(sum(all.map((each) => paceOf(each).ended)), "run");
  const handlers = counted(sum(services.map((each) => each.handlers.length)), "handler");
  const slow =
    slowest && usualOf(slowest) > 0 && oneLine(`${slowest.service} / ${slowest.handler}`);
  return {
    strong: counted(services.length, "service"),
    rest: slow
      ? `. The slowest handler is ${slow}, usually ${formatDuration(usualOf(slowest))}.`
      : ".",
    lead:
      summary?.indexing === null
        ? `${handlers} completed ${ended} in the last ${isDay ? "24 hours" : "hour"}.`
        : `${handlers}. Their runs are being counted…`,
  };
}

function Origin({ service }: { readonly service: ServiceReply }) {
  const { name, ty, revision, deployment_id } = service;
  return (
    <>
      {KINDS[ty]}, revision {revision}, on{" "}
      <a class="mono" href={linkTo(["deployments", deployment_id])}>
        {shortId(deployment_id)}
      </a>
      {!service.public && ", not for clients"}
      {ty !== "Service" && (
        <>
          {" · "}
          <a href={linkTo(["objects", name])}>Keys</a>
        </>
      )}
    </>
  );
}

interface ServiceProps {
  readonly service: ServiceReply;
  readonly summary: InvocationSummary | undefined;
}

/** Returns the summaries of a service's handlers, those with the most runs first. */
function handlersOf({ service: { name: service, handlers }, summary }: ServiceProps) {
  const own = summary?.handlers.filter((each) => each.service === service) ?? [];
  const pace = { last_5_minutes: NO_PACE, last_hour: NO_PACE, last_day: NO_PACE };
  const workOf = ({ counts }: HandlerSummary) => sum(Object.values(counts));
  return handlers
    .map(({ name: handler }): HandlerSummary => {
      const known = own.find((each) => each.handler === handler);
      return known ?? { service, handler, counts: {}, per_minute: [], ...pace };
    })
    .sort((left, right) => workOf(right) - workOf(left));
}

interface HandlersProps extends ServiceProps {
  readonly chosen?: string | undefined;
  readonly children?: ComponentChildren;
}

function Handlers({ service, summary, chosen, children }: HandlersProps) {
  const all = handlersOf({ service, summary });
  const isWhole = useSignal(all.length <= SHOWN + 1);
  // Sort by name, because rows that reorder every second are unreadable.
  const shown = (isWhole.value ? all : all.slice(0, SHOWN)).toSorted((left, right) =>
    left.handler.localeCompare(right.handler),
  );
  const scale = {
    top: loadBarScaleOf(summary?.handlers ?? []),
    isDay: !!summary && isLastDayRangeShown(summary),
  };
  return (
    <tbody>
      {children}
      {shown.map((each) => (
        <HandlerStatsRow key={each.handler} of={each} isChosen={each.handler === chosen} {...scale}>
          <a
            href={linkTo(["services", service.name], { steps: each.handler })}
            title="Its steps, sorted by time"
          >
            {oneLine(each.handler)}
          </a>
        </HandlerStatsRow>
      ))}
      {shown.length < all.length && (
        <tr>
          <td>
            <button type="button" class="plain" onClick={() => toggle(isWhole)}>
              {counted(all.length - shown.length, "more handler")}
            </button>
          </td>
        </tr>
      )}
    </tbody>
  );
}

/**
 * Returns the handler whose step times are shown: the one in the URL, or else the one with the most
 * successful runs.
 */
function timedHandler(props: ServiceProps): string | undefined {
  const succeeded = ({ counts }: HandlerSummary) => counts.succeeded ?? 0;
  const [busiest] = handlersOf(props).sort((left, right) => succeeded(right) - succeeded(left));
  return currentView.value.query.get("steps") ?? (props.summary && busiest?.handler);
}

function OneService({ service, summary, onChange }: ServiceProps & { onChange: () => void }) {
  const timed = timedHandler({ service, summary });
  const { name, documentation } = service;
  return (
    <>
      <PageHead strong={oneLine(name)} rest="" tone="plain" lead={<Origin service={service} />} />
      {typeof documentation === "string" && (
        <p class="lead users">{escapeInvisible(documentation)}</p>
      )}
      <Warnings texts={service.warnings} />
      <HandlerStatsTable>
        <Handlers service={service} summary={summary} chosen={timed} />
      </HandlerStatsTable>
      {timed !== undefined && <HandlerStepTimesCard service={name} handler={timed} />}
      <MetadataEffects service={service} />
      {service.handlers.some((each) => declaredToolOf(each.metadata)) && (
        <ToolsCard service={service} />
      )}
      <div class="service-forms">
        <Card title="Call a handler">
          <CallForm service={service} />
        </Card>
        <Card title="Settings">
          <SettingTable key={name} service={name} onChange={onChange} />
        </Card>
      </div>
    </>
  );
}
