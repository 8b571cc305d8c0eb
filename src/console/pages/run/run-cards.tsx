/** The cards below the steps of a run: input, result, state, critical path and recent runs. */
import type { ComponentChildren } from "preact";
import type { InvocationList, ListedInvocation } from "#core/api-types/lists";
import type { CriticalPathStep, InvocationView, TimingView } from "#core/api-types/views";
import { printFilterWord } from "#core/filter-words/index";
import { PERMIT_CALL_NAME } from "#core/journal/step-times";
import { listInvocations } from "../../api/invocations.ts";
import { getObject } from "../../api/objects.ts";
import { getResultBytes, type Journal } from "../../api/run.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, navigate } from "../../frame/router.ts";
import { escapeInvisible, formatCount, formatDuration, oneLine } from "../../model/format.ts";
import { nameOfRun } from "../../model/payload-pairs.ts";
import { bytesToTextOrHex, type Step } from "../../model/step.ts";
import { isSlowerThanUsual, stepKindAndNameLabels } from "../../model/usual.ts";
import { Card } from "../../parts/card.tsx";
import { Meter } from "../../parts/meter.tsx";
import { PayloadView } from "../../parts/payload.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateCountList } from "../../parts/state-counts.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { formatTime } from "../../parts/time.tsx";
import { LockQueue } from "../objects/lock-queue.tsx";
import { PromiseCard, StateCard } from "./state-card.tsx";
import { WholePayload } from "./step-payload.tsx";

const LAST_RUNS = 10;
const LAST_RUNS_EVERY_MS = 15_000;
const PATH_STEPS_MAX = 10;
const EVERY_MS = 2_000;

interface RunCardsProps {
  readonly run: InvocationView;
  readonly journal: Journal;
  readonly timing: TimingView | undefined;
  readonly atMs: number | undefined;
  /** Content shown before the cards. */
  readonly children?: ComponentChildren;
}

export function RunCards({ run, journal, timing, atMs, children }: RunCardsProps) {
  return (
    <div class="run-cards">
      {children}
      {!journal.isHidden && <PayloadCards run={run} journal={journal} atMs={atMs} />}
      {timing?.path.some(({ index }) => index !== null) && <PathCard path={timing.path} />}
      <LastRuns run={run} />
    </div>
  );
}

function PayloadCards({ run, journal: { steps }, atMs }: Omit<RunCardsProps, "timing">) {
  const [input] = steps;
  // Hide the object's queue if its service is no longer registered, since the node then has no
  // information about the object.
  const isGone = run.missing_code?.elsewhere === null;
  const isInLine = !isGone && ((run.behind ?? 0) > 0 || run.waiting_for[0]?.kind === "lock");
  return (
    <>
      {isInLine && <LineCard run={run} />}
      <Card title="Input">
        {input === undefined ? (
          <p class="soft">Its journal was not kept, and with it the input.</p>
        ) : (
          <WholePayload id={run.id} step={input} which="result" />
        )}
        {input !== undefined && run.ended_at !== null && (
          <p class="buttons">
            <button type="button" onClick={() => navigate(formFor(run))}>
              Send again, edited
            </button>
          </p>
        )}
      </Card>
      {run.ended_at !== null && (
        <Card title="Result">
          {atMs !== undefined && atMs < Date.parse(run.ended_at) ? (
            <p class="soft">There was none yet at that moment.</p>
          ) : (
            <Outcome run={run} step={steps.findLast(({ kind }) => kind === "output")} />
          )}
        </Card>
      )}
      {run.key !== null && <StateCard run={run} atMs={atMs} />}
      <PromiseCard steps={steps} atMs={atMs} />
    </>
  );
}

/**
 * Returns the link to the service's call form. The link holds the run's id instead of its input,
 * because URLs end up in browser histories and logs.
 */
function formFor({ id, service, handler, key, scope, limit_key }: InvocationView): string {
  const call = { handler, key: key ?? undefined, scope: scope ?? undefined };
  return linkTo(["services", service], { ...call, limit_key: limit_key ?? undefined, again: id });
}

function Outcome({ run, step }: { readonly run: InvocationView; readonly step: Step | undefined }) {
  const { id, failure } = run;
  if (failure !== null) {
    return (
      <p class="excerpt users" data-state="failed">
        [{failure.code}] {escapeInvisible(failure.message)}
      </p>
    );
  }
  return step === undefined ? (
    <KeptResult id={id} />
  ) : (
    <WholePayload id={id} step={step} which="result" />
  );
}

/** Loads the result separately, since it may be retained longer than the journal. */
function KeptResult({ id }: { readonly id: string }) {
  const { value, problem } = useResource(id, (signal) => getResultBytes(id, signal)).state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="the result" />;
  return (
    <PayloadView
      payload={{ text: bytesToTextOrHex(value), byteCount: value.length, isWhole: true }}
    />
  );
}

function LineCard({ run: { id, service, key, scope } }: { readonly run: InvocationView }) {
  const { value, problem } = useResource(
    id,
    (signal) => getObject({ service, key: key ?? "", scope }, signal, 0),
    () => EVERY_MS,
  ).state.value;
  return (
    <Card title={`In line for its key${value ? `: ${formatCount(value.waiting)}` : ""}`}>
      {value === undefined ? (
        <LoadStatus problem={problem} waitsFor="the line" />
      ) : (
        <LockQueue object={value} own={id} />
      )}
    </Card>
  );
}

/**
 * Shows the longest steps of the run's critical path, in chronological order. A step inside a call
 * appears only if the call does.
 */
function PathCard({ path }: { readonly path: readonly CriticalPathStep[] }) {
  const longest = path.toSorted((left, right) => right.took_ms - left.took_ms);
  const shown = new Set(longest.slice(0, PATH_STEPS_MAX));
  const mostMs = longest[0]?.took_ms ?? 1;
  return (
    <Card title="Where the time went: the critical path">
      <ol class="timed">
        {path
          .filter((step) => shown.has(step))
          .map((step) => {
            const { invocation, index, depth, count, took_ms, usual_ms, failed_tries } = step;
            const [kind, name] = stepKindAndNameLabels(step);
            const isBad = isSlowerThanUsual(took_ms, usual_ms) || failed_tries > 0;
            const href = linkTo(["invocations", invocation], { step: index?.toString() });
            return (
              <li key={`${invocation} ${index} ${name}`}>
                <a class="ink users" href={href} style={{ paddingLeft: `${depth * 14}px` }}>
                  <span class="soft">{kind}</span> {oneLine(name)}
                  {count > 1 && <span class="soft"> × {formatCount(count)}</span>}
                </a>
                <Meter part={took_ms / mostMs} state={isBad ? "failing" : stateOfTime(step)} />
                <span class={isBad ? "slow" : ""}>{formatDuration(took_ms)}</span>
                <span class="small soft">
                  {usual_ms !== null && `usually ${formatDuration(usual_ms)}`}
                </span>
              </li>
            );
          })}
      </ol>
    </Card>
  );
}

function stateOfTime({ kind, name }: CriticalPathStep): string {
  if (name === PERMIT_CALL_NAME) return "waiting";
  return kind === "run" || kind === "call" ? "running" : "waiting";
}

function LastRuns({ run }: { readonly run: InvocationView }) {
  const show =
    `${printFilterWord("service", [run.service])} ` +
    `${printFilterWord("handler", [run.handler])}`;
  const { value, problem } = useResource<InvocationList>(
    `${run.id} ${run.ended_at}`,
    (signal) => listInvocations({ show, limit: LAST_RUNS, about: true }, signal),
    ({ indexing }) => (indexing === null ? LAST_RUNS_EVERY_MS : EVERY_MS),
  ).state.value;
  const rows = value?.invocations ?? [];
  const mostMs = Math.max(
    1,
    ...rows.map((row) => (row.state === "succeeded" ? (row.took_ms ?? 0) : 0)),
  );
  const title = (
    <a class="ink users" href={linkTo(["invocations"], { show })}>
      Last runs of {oneLine(run.handler, 60)}
    </a>
  );
  return (
    <Card title={title}>
      {value === undefined && <LoadStatus problem={problem} waitsFor="them" />}
      {value !== undefined && <StateCountList counts={value.states} words={show} />}
      <ol class="timed">
        {rows.map((row) => (
          <LastRun key={row.id} row={row} isOwn={row.id === run.id} mostMs={mostMs} />
        ))}
      </ol>
    </Card>
  );
}

interface LastRunProps {
  readonly row: ListedInvocation;
  readonly isOwn: boolean;
  readonly mostMs: number;
}

function LastRun({ row, isOwn, mostMs }: LastRunProps) {
  const { id, state, created_at, ended_at, took_ms, error } = row;
  return (
    <li aria-current={isOwn}>
      <a class="ink users" href={linkTo(["invocations", id])}>
        <StateIcon state={state} /> <span class="small soft">{formatTime(created_at)}</span>{" "}
        {oneLine(nameOfRun(row), 60)}
      </a>
      {state === "succeeded" ? (
        <Meter part={(took_ms ?? 0) / mostMs} state={state} />
      ) : (
        <span class="small toned users" data-state={state}>
          {oneLine(error ?? state)}
        </span>
      )}
      <span>{ended_at !== null && took_ms !== null && formatDuration(took_ms)}</span>
      {isOwn ? (
        <span class="small soft">this run</span>
      ) : (
        <a class="small" href={linkTo(currentView.value.path, { with: id })}>
          compare
        </a>
      )}
    </li>
  );
}
