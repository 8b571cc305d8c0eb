import type { InvocationView } from "#core/api-types/views";
import { getSummary } from "../../api/summary.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";
import { oneLine } from "../../model/format.ts";
import { isLastDayRangeShown } from "../now/activity-chart.tsx";
import { HandlerStatsRow, HandlerStatsTable, loadBarScaleOf } from "../now/handler-stats.tsx";

const EVERY_MS = 15_000;
const SHOWN = 6;

/**
 * Shows statistics of the run's handler and the service's other handlers, to reveal whether a
 * problem affects more than this run.
 */
export function ServiceHandlerStats({
  run: { service, handler },
}: {
  readonly run: InvocationView;
}) {
  const summary = useResource(
    "summary",
    (signal) => getSummary(signal),
    () => EVERY_MS,
  ).state.value.value;
  const all = summary?.handlers.filter((each) => each.service === service) ?? [];
  if (summary === undefined || all.length === 0) return null;
  const shown = all
    .sort((left, right) => Number(right.handler === handler) - Number(left.handler === handler))
    .slice(0, SHOWN);
  const scale = { top: loadBarScaleOf(shown), isDay: isLastDayRangeShown(summary) };
  return (
    <section>
      <h2 class="caption users">
        {oneLine(service, 60)}, last {scale.isDay ? "24 hours" : "hour"}
      </h2>
      <HandlerStatsTable>
        <tbody>
          {shown.map((each) => (
            <HandlerStatsRow
              key={each.handler}
              of={each}
              isChosen={each.handler === handler}
              {...scale}
            >
              <a href={linkTo(["services", service], { steps: each.handler })}>
                {oneLine(each.handler)}
              </a>
            </HandlerStatsRow>
          ))}
        </tbody>
      </HandlerStatsTable>
    </section>
  );
}
