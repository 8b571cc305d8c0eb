import type { ComponentChildren } from "preact";
import type { HandlerSummary, InvocationSummary } from "#core/api-types/lists";
import { printFilterWord, UNFINISHED_STATES } from "#core/filter-words/index";
import { linkTo } from "../../frame/router.ts";
import { formatCount, formatDuration, formatShare, oneLine } from "../../model/format.ts";
import { sum } from "../../model/issues.ts";
import { isLastDayRangeShown, runsLink } from "./activity-chart.tsx";
import { TrendLine } from "./trend-line.tsx";

const SHOWN = 20;
/** The number of powers of ten that the logarithmic duration scale spans, from 1 ms to 1 minute. */
const POWERS = Math.log10(60_000);

const openOf = ({ counts }: HandlerSummary) =>
  sum(UNFINISHED_STATES.map((state) => counts[state] ?? 0));
const positionOf = (ms: number) => Math.min(1, Math.log10(Math.max(1, ms)) / POWERS) * 100;

/** Compares handlers in a table: runs in progress, throughput, failures and typical duration. */
export function HandlerStats({ summary }: { readonly summary: InvocationSummary }) {
  const { handlers } = summary;
  const isDay = isLastDayRangeShown(summary);
  // Sort by name, because rows that reorder every second are unreadable.
  const shown = handlers
    .slice(0, SHOWN)
    .sort((a, b) => a.service.localeCompare(b.service) || a.handler.localeCompare(b.handler));
  const top = loadBarScaleOf(shown);
  return (
    <section>
      <h2 class="caption">Handlers, last {isDay ? "24 hours" : "hour"}</h2>
      <HandlerStatsTable>
        <tbody>
          {shown.map((each) => (
            <HandlerStatsRow
              key={`${each.service}/${each.handler}`}
              of={each}
              top={top}
              isDay={isDay}
            >
              <a href={linkTo(["services", each.service], { steps: each.handler })}>
                <b>{oneLine(each.service)}</b> <span class="soft">/ {oneLine(each.handler)}</span>
              </a>
            </HandlerStatsRow>
          ))}
        </tbody>
      </HandlerStatsTable>
      {handlers.length > SHOWN && (
        <a class="more" href={linkTo(["services"])}>
          All handlers
        </a>
      )}
    </section>
  );
}

/**
 * Returns the scale of the handlers' load bars: the highest number of runs in progress of any
 * handler, and at least 10.
 */
export function loadBarScaleOf(handlers: readonly HandlerSummary[]): number {
  return Math.max(...handlers.map(openOf), 10);
}

export function HandlerStatsTable({ children }: { readonly children: ComponentChildren }) {
  return (
    <div class="sheet pace-sheet">
      <table class="paces">
        <thead>
          <tr>
            <th>Handler</th>
            <th>In progress</th>
            <th>Per minute, last hour</th>
            <th class="number">Completed</th>
            <th class="number">Failed</th>
            <th>Median to 95 %, from 1 ms to 1 min</th>
            <th class="number">Usual</th>
            <th class="number">95 %</th>
          </tr>
        </thead>
        {children}
      </table>
    </div>
  );
}

interface HandlerStatsRowProps {
  readonly of: HandlerSummary;
  readonly top: number;
  readonly isDay: boolean;
  readonly isChosen?: boolean;
  /** The content of the first cell, which names the handler. */
  readonly children: ComponentChildren;
}

export function HandlerStatsRow({ of, top, isDay, isChosen, children }: HandlerStatsRowProps) {
  const { service, handler, counts, per_minute } = of;
  const { ended, failed, median_ms, p95_ms } = isDay ? of.last_day : of.last_hour;
  const words = `${printFilterWord("service", [service])} ${printFilterWord("handler", [handler])}`;
  const open = openOf(of);
  const states = UNFINISHED_STATES.filter((state) => (counts[state] ?? 0) > 0);
  const said = states.map((state) => `${formatCount(counts[state] ?? 0)} ${state}`).join(", ");
  // The current minute is incomplete. Draw it at least as high as the previous minute, so that it
  // does not look like a drop.
  const minutes = [...per_minute.slice(0, -1), Math.max(...per_minute.slice(-2))];
  const rate = of.last_5_minutes.ended / 5;
  return (
    <tr aria-current={isChosen}>
      <td class="users">{children}</td>
      <td>
        {open > 0 && (
          <a class="load" href={runsLink(`unfinished ${words}`)} title={said}>
            <span style={{ width: `${Math.sqrt(open / top) * 50}%` }}>
              {states.map((state) => (
                <i key={state} data-state={state} style={{ flexGrow: counts[state] ?? 0 }} />
              ))}
            </span>
            {formatCount(open)} <small>{states.length === 1 && states[0]}</small>
          </a>
        )}
      </td>
      <td data-state="succeeded">
        {sum(per_minute) > 0 && (
          <span class="load soft">
            <TrendLine counts={minutes} label="Completed per minute" />
            {formatCount(rate < 10 ? rate : Math.round(rate))}
          </span>
        )}
      </td>
      <td class="number">{ended > 0 && <a href={runsLink(words)}>{formatCount(ended)}</a>}</td>
      <td class="number">
        {failed > 0 && (
          <a class="tone-failed" href={runsLink(`failed,cancelled,killed ${words}`)}>
            {formatShare(failed / ended)}
          </a>
        )}
      </td>
      <td>
        {median_ms !== null && p95_ms !== null && (
          <div class="span" title={`95 % took less than ${formatDuration(p95_ms)}`}>
            <i
              style={{ left: `${positionOf(median_ms)}%`, right: `${100 - positionOf(p95_ms)}%` }}
            />
          </div>
        )}
      </td>
      <td class="number">{median_ms !== null && formatDuration(median_ms)}</td>
      <td class="number soft">{p95_ms !== null && formatDuration(p95_ms)}</td>
    </tr>
  );
}
