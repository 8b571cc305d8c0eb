import { useEffect } from "preact/hooks";
import type { ListedInvocation } from "#core/api-types/lists";
import type { InvocationView } from "#core/api-types/views";
import type { TextPattern } from "#core/filter-words/index";
import { getInvocationPreview, type InvocationPreview } from "../../api/run-excerpt.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo, updateUrlQuery } from "../../frame/router.ts";
import {
  escapeInvisible,
  formatAge,
  formatDuration,
  oneLine,
  shortId,
} from "../../model/format.ts";
import type { Payload } from "../../model/step.ts";
import { LoadStatus, SentenceParts } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { CallTargetLabel } from "../../parts/target.tsx";
import { now, Time } from "../../parts/time.tsx";
import { objectFilterOf } from "../objects/lock-queue.tsx";
import { CompleteWaitForm } from "../run/complete-wait.tsx";
import { RunActions } from "../run/run-actions.tsx";
import { BusinessFieldTags, HighlightedText, type HighlightProps } from "./about.tsx";

interface RunPreviewProps {
  readonly id: string;
  /** The run's row, or undefined if the list no longer contains the run. */
  readonly row: ListedInvocation | undefined;
  readonly searched: readonly TextPattern[];
  readonly seesPayloads: boolean;
}

const RENEW_MS = 2_000;
const TITLE_CHARACTERS = 60;

/** Shows a summary of the selected run beside the list, with its actions. */
export function RunPreview({ id, row, searched, seesPayloads }: RunPreviewProps) {
  const { state, refresh } = useResource(
    `${id} ${seesPayloads}`,
    (signal) => getInvocationPreview(id, seesPayloads, signal),
    ({ run }) => (run.ended_at === null ? RENEW_MS : undefined),
  );
  const { value, problem } = state.value;
  const glimpse = value?.run.id === id ? value : undefined;
  const run = glimpse?.run;
  // The list of runs gets updates sooner than this preview, so reload the preview when the list
  // shows a different state.
  useEffect(() => {
    if (run !== undefined && run.state !== row?.state) refresh();
  }, [row?.state]);
  const known = run ?? row;
  const wait = run?.waiting_for.find(({ kind }) => kind === "awakeable" || kind === "promise");
  return (
    <aside class="sheet detail preview" aria-label="Selected run" aria-busy={!glimpse && !problem}>
      <header>
        <h2>
          {known && <CallTargetLabel of={known} charactersMax={TITLE_CHARACTERS} linksScope />}
        </h2>
        <a class="button" href={linkTo(["invocations", id])}>
          Open <kbd>Enter</kbd>
        </a>
        <button
          type="button"
          aria-label="Close"
          title="Esc"
          onClick={() => updateUrlQuery({ at: undefined })}
        >
          ×
        </button>
      </header>
      {known && (
        <p class="small soft">
          Started <Time at={known.created_at} />
          {run?.called_by && (
            <>
              {" by "}
              <a href={linkTo(["invocations", run.called_by.id])}>
                <CallTargetLabel of={run.called_by} />
              </a>
            </>
          )}
          {" · "}
          <span class="mono" title={id}>
            {shortId(id)}
          </span>
        </p>
      )}
      <BusinessFieldTags about={row?.about} searched={searched} />
      <LoadStatus problem={problem} {...(run === undefined && { waitsFor: "the run" })} />
      {glimpse && run && (
        <div data-state={run.state}>
          <SentenceParts parts={run.sentence} tone="plain" />
          <KeyQueue run={run} />
          <Steps {...glimpse} />
          {wait && <CompleteWaitForm key={id} id={id} wait={wait} />}
        </div>
      )}
      {glimpse && run && (
        <>
          <Excerpt title="Input" payload={glimpse.input} searched={searched} />
          <Excerpt title="Result" payload={glimpse.result ?? keptResult(row)} searched={searched} />
          <RunActions key={id} run={run} />
        </>
      )}
    </aside>
  );
}

/**
 * Returns a run's result from its row in the list. The journal may be gone while the result is
 * still retained.
 */
function keptResult(row: ListedInvocation | undefined): Payload | undefined {
  return row?.result ? { text: row.result, byteCount: undefined, isWhole: true } : undefined;
}

/**
 * Links to the queue of an object's lock, if the run waits for the lock or others wait behind it.
 * For a waiting run, also links to the lock holder.
 */
function KeyQueue({ run }: { readonly run: InvocationView }) {
  const [wait] = run.waiting_for;
  const holder = wait?.kind === "lock" ? wait.holder : null;
  if (run.key === null || (holder === null && !("behind" in run && run.behind))) return null;
  const words = `unfinished ${objectFilterOf({ ...run, key: run.key })}`;
  const queue = (at: string) => linkTo(["invocations"], { show: words, sort: "oldest", at });
  return (
    <p class="buttons small">
      {holder && <a href={queue(holder.id)}>Show the holder of the key</a>}
      <a href={queue(run.id)}>Show the whole queue</a>
    </p>
  );
}

/** Shows the last steps of a run, each with a bar for its duration. */
function Steps({ run, steps, hasEarlierSteps }: InvocationPreview) {
  const untilMs = run.ended_at === null ? now.value : Date.parse(run.ended_at);
  const startMs = steps[0]?.startMs ?? 0;
  const spanMs = Math.max(1, ...steps.map(({ endMs = untilMs }) => endMs - startMs));
  const percent = (ms: number) => `${(100 * Math.max(0, ms)) / spanMs}%`;
  return (
    <ol class="last-steps">
      {hasEarlierSteps && <li class="soft small">The last steps:</li>}
      {steps.map(({ index, kind, name, startMs: fromMs, endMs, failure }) => {
        const state = endMs === undefined ? run.state : failure ? "failed" : "succeeded";
        const tookMs = (endMs ?? untilMs) - fromMs;
        return (
          <li key={index} data-state={state}>
            <StateIcon state={state} />
            <span class="users">
              {(kind !== "run" || name === "") && <span class="soft">{kind} </span>}
              {endMs === undefined ? <b>{oneLine(name)}</b> : oneLine(name)}
            </span>
            <span class="lane">
              <i
                class="tinted"
                style={{ left: percent(fromMs - startMs), width: percent(tookMs) }}
              />
            </span>
            <span class="soft small">
              {endMs === undefined ? formatAge(Math.max(0, tookMs)) : formatDuration(tookMs)}
            </span>
          </li>
        );
      })}
    </ol>
  );
}

interface ExcerptProps extends HighlightProps {
  readonly title: string;
  readonly payload: Payload | undefined;
}

function Excerpt({ title, payload, searched }: ExcerptProps) {
  if (!payload?.text) return null;
  return (
    <>
      <h3 class="caption">{title}</h3>
      <pre
        class="excerpt users"
        ref={(box) => {
          // Scroll to the first match, which may be far down.
          const mark = box?.querySelector("mark");
          if (box && mark && box.scrollTop === 0)
            box.scrollTop = mark.offsetTop - box.clientHeight / 2;
        }}
      >
        <HighlightedText text={escapeInvisible(payload.text)} searched={searched} />
        {!payload.isWhole && "…"}
      </pre>
    </>
  );
}
