/** Shows state and promises as they were before a run, or at a chosen time during it. */
import type { InvocationView, PastStateValue } from "#core/api-types/views";
import { getStateHistory } from "../../api/run.ts";
import { linkTo, linkToObject } from "../../frame/router.ts";
import { escapeInvisible, formatBytes, oneLine, shortenIds } from "../../model/format.ts";
import { type StateValueAsOf, stateAsOf, stepAsOf } from "../../model/moments.ts";
import type { Step } from "../../model/step.ts";
import { Card } from "../../parts/card.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { formatTime } from "../../parts/time.tsx";
import { useRunResource } from "./run-resource.ts";

/**
 * The maximum number of entries shown. If the state has more, those that the run changes come
 * first.
 */
const SHOWN_MAX = 50;
const SOURCES: Readonly<Record<StateValueAsOf["source"], string>> = {
  read: "read by this run",
  written: "written by then",
  earlier: "left by an earlier run",
  later: "read by a later run",
  now: "as it is now",
  unknown: "",
};
const INFERRED = ["earlier", "later", "now"];

interface AsOfProps {
  readonly run: InvocationView;
  readonly atMs: number | undefined;
}

export function StateCard({ run, atMs }: AsOfProps) {
  const { value: history, problem } = useRunResource(run, getStateHistory);
  const all = history === undefined ? [] : stateAsOf(history, atMs ?? 0);
  const changing = all.filter(({ becomes }) => becomes !== undefined);
  const values = all.length > SHOWN_MAX ? [...new Set([...changing, ...all])] : all;
  const hasBegun = run.started_at !== null;
  const when = atMs === undefined ? "before this run" : `as of ${formatTime(atMs, true)}`;
  const title = (
    <>
      State {hasBegun ? when : "now"}, of{" "}
      <a class="users" href={linkToObject(run)}>
        {oneLine(run.key ?? "", 40)}
      </a>
    </>
  );
  return (
    <Card title={title}>
      <LoadStatus problem={problem} {...(history === undefined && { waitsFor: "the state" })} />
      {history !== undefined && all.length === 0 && <p class="soft">No value is known.</p>}
      <dl class="state-then">
        {values.slice(0, SHOWN_MAX).map((each) => (
          <Value key={each.name} {...each} />
        ))}
      </dl>
      <p class="small soft">
        {changing.length > 0 &&
          `Marked: what it ${run.ended_at ? "was when the run ended" : "is now"}. `}
        {(history?.is_cut || all.length > SHOWN_MAX) && "There is more than is shown. "}
        {hasBegun &&
          all.some(({ source }) => INFERRED.includes(source)) &&
          "What this run has not read is inferred: changes by operators or purged runs are missed."}
      </p>
    </Card>
  );
}

function Value({ name, value, source, invocation, becomes }: StateValueAsOf) {
  return (
    <div>
      <dt class="users">
        <b>{escapeInvisible(name)}</b>{" "}
        {invocation !== null && INFERRED.includes(source) ? (
          <a class="small" href={linkTo(["invocations", invocation])}>
            {SOURCES[source]}
          </a>
        ) : (
          <span class="small soft">{SOURCES[source]}</span>
        )}
      </dt>
      <dd class="mono users">
        {source === "unknown" ? (
          <span class="soft step-words">not known: no kept run has seen it</span>
        ) : (
          <Text value={value} />
        )}
        {becomes !== undefined && (
          <>
            {" → "}
            <ins>
              <Text value={becomes} />
            </ins>
          </>
        )}
      </dd>
    </div>
  );
}

function Text({ value }: Pick<PastStateValue, "value">) {
  if (value === null) return <span class="step-words">not set</span>;
  return (
    <>{escapeInvisible(value.text) + (value.is_whole ? "" : `… (${formatBytes(value.bytes)})`)}</>
  );
}

/**
 * Shows the promises and signals that the run awaited. Those that it never awaited are not in its
 * journal, and so are not shown.
 */
export function PromiseCard({
  steps,
  atMs,
}: Pick<AsOfProps, "atMs"> & { readonly steps: readonly Step[] }) {
  const awaited = steps.filter(({ kind }) => kind === "promise" || kind === "signal");
  if (awaited.length === 0) return null;
  const when = atMs === undefined ? "" : `, as of ${formatTime(atMs, true)}`;
  return (
    <Card title={`Promises and signals that it awaited${when}`}>
      <dl class="state-then">
        {awaited.slice(-SHOWN_MAX).map((step) => {
          const { index, name, endMs, result, failure } = stepAsOf(step, atMs ?? Infinity);
          const state = endMs === undefined ? "waiting" : failure ? "failed" : "succeeded";
          return (
            <div key={index}>
              <dt class="users">
                <StateIcon state={state} /> <b>{oneLine(shortenIds(name))}</b>{" "}
                <span class="small soft">
                  {endMs === undefined ? "no result yet" : `came at ${formatTime(endMs)}`}
                </span>
              </dt>
              <dd class="mono users">{oneLine(failure ?? result?.text ?? "")}</dd>
            </div>
          );
        })}
      </dl>
    </Card>
  );
}
