import type { HandlerStepStats, StepStats } from "#core/api-types/views";
import { getHandlerStepStats } from "../../api/services.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";
import { counted, formatCount, formatDuration, oneLine } from "../../model/format.ts";
import { stepKindAndNameLabels } from "../../model/usual.ts";
import { Card } from "../../parts/card.tsx";
import { Meter } from "../../parts/meter.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";

const EVERY_MS = 15_000;
/**
 * The poll interval while there are no samples, which may mean that the index is still being built.
 */
const SOON_MS = 2_000;

interface HandlerStepsProps {
  readonly service: string;
  readonly handler: string;
}

/** Shows the steps of a handler, sorted by the time that they take. */
export function HandlerStepTimesCard({ service, handler }: HandlerStepsProps) {
  const { value, problem } = useResource(
    `${service}/${handler}`,
    (signal) => getHandlerStepStats(service, handler, signal),
    ({ sampled }) => (sampled === 0 ? SOON_MS : EVERY_MS),
  ).state.value;
  return (
    <Card title={`Where the time of ${oneLine(handler, 60)} goes`}>
      {value === undefined ? (
        <LoadStatus problem={problem} waitsFor="its steps" />
      ) : (
        <Steps {...value} />
      )}
    </Card>
  );
}

function Steps({ sampled, median_ms, steps }: HandlerStepStats) {
  const slowest = steps.find(({ slowest: { index } }) => index !== null);
  const runs = counted(sampled, "run");
  if (median_ms === null) {
    return <p class="soft">No run of it has succeeded yet, or their journals are not kept.</p>;
  }
  return (
    <>
      <p>
        {slowest !== undefined && (
          <>
            Its slowest step is <b class="users">{nameOf(slowest)}</b>, with {percent(slowest)} of
            the time.{" "}
          </>
        )}
        <span class="soft">
          A run usually takes {formatDuration(median_ms)}, by the latest {runs} that succeeded.
        </span>
      </p>
      <div class="wide">
        <table class="table step-times">
          <thead>
            <tr>
              <th>Step</th>
              <th colSpan={2}>Part of the time</th>
              {["Usual", "95 %", "Times per run", "Failed tries"].map((name) => (
                <th key={name} class="number">
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {steps.map((step) => (
              <Row key={`${step.kind} ${step.name}`} step={step} sampled={sampled} />
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

function nameOf(step: StepStats): string {
  return oneLine(stepKindAndNameLabels(step)[1] || step.kind, 80);
}

function percent({ share }: StepStats): string {
  return `${Math.round(100 * share)} %`;
}

function Row({ step, sampled }: { readonly step: StepStats; readonly sampled: number }) {
  const { share, median_ms, p95_ms, count, failed_tries: failed, slowest } = step;
  const [kind, name] = stepKindAndNameLabels(step);
  const href = linkTo(["invocations", slowest.invocation], { step: slowest.index?.toString() });
  return (
    <tr>
      <td class="users">
        <a class="ink" href={href} title="Open the run in which it took longest">
          <span class="soft">{kind}</span> {oneLine(name, 80)}
        </a>
      </td>
      <td>
        <Meter part={share} state={kind === "run" || kind === "call" ? "running" : "waiting"} />
      </td>
      <td class="number">{percent(step)}</td>
      <td class="number">{formatDuration(median_ms)}</td>
      <td class="number">{formatDuration(p95_ms)}</td>
      <td class="number">
        {slowest.index !== null && formatCount(Number((count / sampled).toFixed(1)))}
      </td>
      <td class="number tone-failing">{failed > 0 && formatCount(failed)}</td>
    </tr>
  );
}
