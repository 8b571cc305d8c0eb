import { useSignal } from "@preact/signals";
import { printWord } from "#filter-words";
import type { HandlerSummary } from "../../../admin/console/list-types.ts";
import { flip } from "../../frame/flip.ts";
import { to } from "../../frame/place.ts";
import { fitTarget, formatCount, formatDuration } from "../../model/format.ts";
import { Sparkline } from "../../parts/sparkline.tsx";
import { StateCountList } from "../../parts/state-counts.tsx";
import { ROOM } from "../../parts/target.tsx";

interface HandlerTableProps {
  readonly handlers: readonly HandlerSummary[];
  readonly withService?: boolean;
}

/** Some services have hundreds. */
const SHOWN = 20;
const ENDED = new Set(["succeeded", "failed", "cancelled", "killed"]);

/** How much each handler does, and how fast. */
export function HandlerTable({ handlers, withService }: HandlerTableProps) {
  const isWhole = useSignal(handlers.length <= SHOWN + 1);
  const first = isWhole.value ? handlers : handlers.toSorted(byWork).slice(0, SHOWN);
  return (
    <div class="wide">
      <table class="table handlers">
        <thead>
          <tr>
            <th>handler</th>
            <th>in flight</th>
            <th class="number">ended, 5 min</th>
            <th class="number">failed</th>
            <th class="number">median</th>
            <th class="number">95 %</th>
            <th>last hour</th>
          </tr>
        </thead>
        <tbody>
          {first.map((handler) => (
            <Row
              key={`${handler.service}/${handler.handler}`}
              {...handler}
              withService={withService === true}
            />
          ))}
        </tbody>
      </table>
      {first.length < handlers.length && (
        <button type="button" class="plain" onClick={() => flip(isWhole)}>
          {formatCount(handlers.length - first.length)} more handlers
        </button>
      )}
    </div>
  );
}

/** Those that do something come first. */
function byWork(left: HandlerSummary, right: HandlerSummary): number {
  const workOf = ({ counts }: HandlerSummary) => Object.values(counts).reduce((a, b) => a + b, 0);
  return workOf(right) - workOf(left);
}

function Row(props: HandlerSummary & { readonly withService: boolean }) {
  const { service, handler, counts, last_5_minutes, per_minute, withService } = props;
  const { ended, failed, median_ms, p95_ms } = last_5_minutes;
  const words = `${printWord("service", [service])} ${printWord("handler", [handler])}`;
  const short = fitTarget({ service: withService ? service : "", handler }, ROOM);
  const open = Object.entries(counts).filter(([state]) => !ENDED.has(state));
  return (
    <tr>
      <td class="users">
        {withService && (
          <>
            <a class="ink" href={to(["services", service])}>
              <b title={service}>{short.service}</b>
            </a>{" "}
            <span class="soft">/</span>{" "}
          </>
        )}
        <a class="ink" href={to(["invocations"], { show: words })}>
          {short.handler}
        </a>{" "}
        {(counts.succeeded ?? 0) > 0 && (
          <a
            class="small"
            href={to(["services", service], { steps: handler })}
            title="Its steps, sorted by time"
          >
            steps
          </a>
        )}
      </td>
      <td>
        <StateCountList counts={Object.fromEntries(open)} words={words} />
      </td>
      <td class="number">{ended > 0 && formatCount(ended)}</td>
      <td class="number tone-failed">{failed > 0 && formatCount(failed)}</td>
      <td class="number">{median_ms !== null && formatDuration(median_ms)}</td>
      <td class="number">{p95_ms !== null && formatDuration(p95_ms)}</td>
      <td>
        {per_minute.some((count) => count > 0) && (
          <Sparkline counts={per_minute} label="Ended per minute" />
        )}
      </td>
    </tr>
  );
}
