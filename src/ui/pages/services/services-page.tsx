import type { Summary } from "../../../admin/console/list-types.ts";
import { listServices, type Service } from "../../api/services.ts";
import { getSummary } from "../../api/summary.ts";
import { livePause } from "../../frame/neighbours.ts";
import { place, to } from "../../frame/place.ts";
import { useResource } from "../../frame/resource.ts";
import { counted, oneLine, shortId, visible } from "../../model/format.ts";
import { Problem, SentenceLine } from "../../parts/sentence.tsx";
import { CallForm } from "./call-form.tsx";
import { StepTimes } from "./handler-steps.tsx";
import { HandlerTable } from "./handler-table.tsx";
import { SettingTable } from "./setting-table.tsx";

/** They change with registrations, and may be long. */
const EVERY_MS = 15_000;
const KINDS = { Service: "service", VirtualObject: "object", Workflow: "workflow" } as const;

export function ServicesPage() {
  const { state } = useResource("services", listServices, () => EVERY_MS);
  const { state: counts } = useResource("summary", getSummary, livePause);
  const { value, problem } = state.value;
  const summary = counts.value.value;
  if (value === undefined) return <Problem problem={problem} waitsFor="services" />;
  const [, name] = place.value.path;
  const service = value.find((each) => each.name === name);
  if (name !== undefined) {
    return service === undefined ? (
      <p class="sentence users">No service is called {visible(name)}.</p>
    ) : (
      <OneService service={service} summary={summary} />
    );
  }
  return (
    <>
      <h1 class="hidden">Services</h1>
      <SentenceLine
        strong={value.length === 0 ? "No service yet" : counted(value.length, "service")}
        rest={value.length === 0 ? ": register a deployment that has some." : "."}
        tone="plain"
      />
      <Problem problem={problem} />
      {value.map((each) => (
        <section key={each.name} class="sheet detail service">
          <ServiceHeading service={each} />
          <Handlers service={each} summary={summary} />
        </section>
      ))}
    </>
  );
}

function ServiceHeading({ service }: { readonly service: Service }) {
  const { name, ty, revision, deployment_id } = service;
  return (
    <header>
      <h2 class="users">
        <a class="ink" href={to(["services", name])}>
          {oneLine(name)}
        </a>
      </h2>
      <span class="soft">
        {KINDS[ty]}, revision {revision}, on{" "}
        <a class="mono" href={to(["deployments", deployment_id])}>
          {shortId(deployment_id)}
        </a>
        {!service.public && ", not for clients"}
      </span>
      {ty !== "Service" && <a href={to(["objects", name])}>Keys</a>}
    </header>
  );
}

interface HandlersProps {
  readonly service: Service;
  readonly summary: Summary | undefined;
}

const NO_PACE = { ended: 0, failed: 0, per_second: 0, median_ms: null, p95_ms: null };

function Handlers({ service, summary }: HandlersProps) {
  const handlers = service.handlers.map(({ name }) => {
    const known = summary?.handlers.find((each) => {
      return each.service === service.name && each.handler === name;
    });
    const pace = { last_5_minutes: NO_PACE, last_hour: NO_PACE, last_day: NO_PACE };
    return known ?? { service: service.name, handler: name, counts: {}, per_minute: [], ...pace };
  });
  return <HandlerTable handlers={handlers} />;
}

/** The one that is named, or else the one that has succeeded most often. */
function timedHandler({ service, summary }: HandlersProps): string | undefined {
  const own = summary?.handlers.filter((each) => each.service === service.name) ?? [];
  const [busiest] = own.toSorted((a, b) => (b.counts.succeeded ?? 0) - (a.counts.succeeded ?? 0));
  return place.value.query.get("steps") ?? busiest?.handler;
}

function OneService({ service, summary }: HandlersProps) {
  const timed = timedHandler({ service, summary });
  return (
    <>
      <section class="sheet detail service">
        <ServiceHeading service={service} />
        {typeof service.documentation === "string" && (
          <p class="users documentation">{visible(service.documentation)}</p>
        )}
        <Handlers service={service} summary={summary} />
      </section>
      {timed !== undefined && <StepTimes service={service.name} handler={timed} />}
      <div class="service-forms" key={service.name}>
        <div class="sheet detail">
          <CallForm service={service} />
        </div>
        <div class="sheet detail">
          <SettingTable service={service.name} />
        </div>
      </div>
    </>
  );
}
