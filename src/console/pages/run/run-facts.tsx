import type { ComponentChildren } from "preact";
import type { InvocationView, TraceView } from "#core/api-types/views";
import type { Journal } from "../../api/run.ts";
import { place, show, to, toObject } from "../../frame/place.ts";
import { formatDuration, oneLine, shortId, visible } from "../../model/format.ts";
import { Time } from "../../parts/time.tsx";
import { Attempts } from "./attempts.tsx";
import { CompleteWait } from "./complete-wait.tsx";
import { nameOf } from "./lines.ts";
import { obstacleOf, RunAgain, StepDeeds } from "./step-deeds.tsx";

const KEY_CHARACTERS = 80;
const GONE = {
  removed: "was removed",
  replaced: "no longer has this handler",
  unknown: "is not registered",
} as const;

interface RunFactsProps {
  readonly run: InvocationView;
  readonly journal: Journal;
}

/** The panel with details of the run as a whole, shown while no step is selected. */
export function RunFacts({ run, journal: { steps, attempts } }: RunFactsProps) {
  const { key, deployment, waiting_for: waits } = run;
  const [wait] = waits;
  const [input] = steps;
  if (place.value.query.has("again") && input !== undefined && obstacleOf(run) === undefined) {
    const back = (
      <button type="button" onClick={() => show({ again: undefined })}>
        Not now
      </button>
    );
    return (
      <aside class="sheet detail run-panel" aria-label="Run again">
        <h2>Run again</h2>
        <RunAgain run={run} step={input} steps={steps} others={back} />
      </aside>
    );
  }
  const failing = steps.findLast(({ index, endMs }) => {
    return index === run.failure?.step_index && endMs === undefined;
  });
  const isAsked = wait?.kind === "awakeable" || wait?.kind === "promise";
  return (
    <aside class="sheet detail run-panel" aria-label="About this run">
      <h2 class="users">
        {isAsked && waits.length === 1
          ? `Answer ${oneLine(nameOf(wait))}`
          : failing
            ? oneLine(failing.name || "The step that fails")
            : "This run"}
      </h2>
      {wait !== undefined && waits.length === 1 && (
        // The key resets the form, so that a value typed for one wait is never sent to another.
        <CompleteWait key={nameOf(wait)} id={run.id} wait={wait} />
      )}
      {attempts.length > 0 && <Attempts attempts={attempts} />}
      {failing && <StepDeeds key={failing.index} run={run} step={failing} steps={steps} />}
      <dl class="pairs">
        <Fact name="Accepted">
          <Time at={run.created_at} />
        </Fact>
        {run.ended_at !== null && (
          <Fact name="Ended">
            <Time at={run.ended_at} />
          </Fact>
        )}
        {run.usual && <Fact name="Usually takes">{formatDuration(run.usual.median_ms)}</Fact>}
        {run.came_by !== null && <Fact name="Came by">{visible(run.came_by)}</Fact>}
        {run.expires_at !== null && (
          <Fact name="Kept until">
            <Time at={run.expires_at} />
          </Fact>
        )}
        {key !== null && (
          <Fact name="Object">
            <a class="users" href={toObject(run)} title={visible(key)}>
              {oneLine(key, KEY_CHARACTERS) || "(empty)"}
            </a>
          </Fact>
        )}
        {deployment !== null && (
          <Fact name="Runs on">
            <a class="mono" href={to(["deployments", deployment])}>
              {shortId(deployment)}
            </a>
            {run.missing_code && <span class="tone-failing"> {GONE[run.missing_code.reason]}</span>}
          </Fact>
        )}
        {run.restarted_from !== null && (
          <Fact name="Restart of">
            <a class="mono" href={to(["invocations", run.restarted_from])}>
              {shortId(run.restarted_from)}
            </a>
          </Fact>
        )}
        {run.idempotency_key !== null && (
          <Fact name="Idempotency key">
            <span class="mono users">{visible(run.idempotency_key)}</span>
          </Fact>
        )}
        {run.trace && <TraceFact trace={run.trace} />}
      </dl>
    </aside>
  );
}

function TraceFact({ trace: { id, url } }: { readonly trace: TraceView }) {
  return (
    <Fact name="Trace">
      {url === null ? (
        <span class="mono users">{id}</span>
      ) : (
        <a class="mono users" href={url} target="_blank" rel="noreferrer">
          {id}
        </a>
      )}
    </Fact>
  );
}

function Fact({ name, children }: { readonly name: string; readonly children: ComponentChildren }) {
  return (
    <>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </>
  );
}
