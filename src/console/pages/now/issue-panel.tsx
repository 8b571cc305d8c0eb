import { useSignal } from "@preact/signals";
import type { ProblemCause } from "#core/api-types/lists";
import type { RecentChange } from "#core/api-types/overview";
import { listInvocations } from "../../api/invocations.ts";
import { markFailureCauseKnown } from "../../api/summary.ts";
import { focusOnMount } from "../../frame/focus.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo, updateUrlQuery } from "../../frame/router.ts";
import { toggle } from "../../frame/toggle.ts";
import { counted, escapeInvisible, formatAge, formatCount, oneLine } from "../../model/format.ts";
import {
  describeTrend,
  type HealthIssue,
  isProblemCause,
  lastChangeBeforeIssue,
} from "../../model/issues.ts";
import { nameOfRun } from "../../model/payload-pairs.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { ActionError } from "../../parts/action-error.tsx";
import { Detail } from "../../parts/detail.tsx";
import { Ago, now, Time } from "../../parts/time.tsx";
import { ExampleRun } from "./example-run.tsx";
import { IssueTitle, issueStateOf, linkToIssue } from "./issue-list.tsx";
import { CauseActions } from "./remedies.tsx";

interface IssuePanelProps {
  readonly issue: HealthIssue;
  readonly changes: readonly RecentChange[];
  readonly onMark: () => void;
}

const AFFECTED_SHOWN = 3;
const AFFECTED_EVERY_MS = 30_000;
const NOTE_LENGTH_MAX = 500;
const DOES = {
  failing: ["keeps failing", "keep failing"],
  paused: ["is paused", "are paused"],
  failed: ["failed in the last 24 hours", "failed in the last 24 hours"],
  queued: ["is queued for this key", "are queued for this key"],
  stalled: ["is stalled", "are stalled"],
  waiting: ["has lost its deployment", "have lost their deployment"],
};

function doingOf({ stalled, state, count }: ProblemCause) {
  return DOES[stalled ? "stalled" : state][Number(count > 1)];
}

/**
 * Shows the selected problem: when it began, the change before it, the affected runs, and the
 * possible actions.
 */
export function IssuePanel({ issue, changes, onMark }: IssuePanelProps) {
  const cause = isProblemCause(issue) ? issue : undefined;
  const [error, next, example] = isProblemCause(issue)
    ? [issue.message, issue.next_try_at, issue.held_by ?? issue.ids[0] ?? null]
    : [issue.reason, issue.next_at, issue.invocation];
  const { since, known } = issue;
  const change = lastChangeBeforeIssue(issue, changes);
  return (
    <aside aria-label="Selected cause" data-state={issueStateOf(issue)}>
      <h2 class="caption">Cause</h2>
      <div class="sheet detail">
        <h3 class="title users">
          <IssueTitle of={issue} linksScope />
        </h3>
        <p class="soft users">
          {isProblemCause(issue)
            ? `${counted(issue.count, "run")} ${doingOf(issue)}`
            : `${counted(issue.failures_in_row, "call")} failed in a row`}
          {typeof cause?.step === "string" && (
            <>
              {" at step "}
              <b>{oneLine(cause.step, 60)}</b>
            </>
          )}
          .
        </p>
        {error !== null && <p class="excerpt users">{escapeInvisible(error)}</p>}
        <dl class="pairs">
          {known !== undefined && (
            <>
              <dt>Known</dt>
              <dd class="users">
                {escapeInvisible(known.note)}{" "}
                <span class="soft">
                  {known.by !== null && `${oneLine(known.by)}, `}
                  <Ago at={known.at} />
                </span>
              </dd>
            </>
          )}
          <Detail name="Since">
            <Time at={since} />,{" "}
            <span class="soft">
              <Ago at={since} />
            </span>
          </Detail>
          <dt>Just before</dt>
          {change === undefined ? (
            <dd class="soft">no change on record in the hour before</dd>
          ) : (
            <dd class="users">
              <b>{formatAge(Date.parse(since) - Date.parse(change.at))} earlier:</b>{" "}
              {oneLine(change.text)}
            </dd>
          )}
          {cause !== undefined && !cause.stalled && (
            <>
              <Affected cause={cause} />
              <Detail name="Trend">{describeTrend(cause)}</Detail>
            </>
          )}
          {next !== null && (
            <Detail name="Next try">
              {Date.parse(next) > now.value ? <Ago at={next} /> : "now"}
            </Detail>
          )}
        </dl>
        {example !== null && (
          <ExampleRun issue={issue} id={example} isHolder={cause?.state === "queued"} />
        )}
        <div class="buttons">
          {cause !== undefined && <CauseActions cause={cause} />}
          <a class="button" href={linkToIssue(issue)}>
            {cause === undefined ? "Open schedule" : "Show the runs"}
          </a>
          <Note issue={issue} onMark={onMark} />
        </div>
      </div>
    </aside>
  );
}

function Affected({ cause: { show: words, count } }: { readonly cause: ProblemCause }) {
  const load = (signal: AbortSignal) =>
    listInvocations({ show: words, limit: AFFECTED_SHOWN, about: true }, signal);
  const list = useResource(words, load, () => AFFECTED_EVERY_MS).state.value.value;
  const rows = list?.invocations ?? [];
  if (rows.length === 0) return null;
  return (
    <>
      <dt>Affects</dt>
      <dd class="users">
        {rows.map((row) => (
          <a key={row.id} class="tag" href={linkTo(["invocations", row.id])}>
            {oneLine(nameOfRun(row), 32)}
          </a>
        ))}
        {count > rows.length && (
          <span class="soft">and&nbsp;{formatCount(count - rows.length)}&nbsp;more</span>
        )}
      </dd>
    </>
  );
}

function Note({ issue: { fingerprint, known }, onMark }: Omit<IssuePanelProps, "changes">) {
  const isOpen = useSignal(false);
  const problem = useSignal<unknown>(undefined);
  const mark = async (note: string | undefined): Promise<void> => {
    // Marking a problem as known moves it in the list. Put the problem in the URL, so that it stays
    // selected.
    updateUrlQuery({ cause: fingerprint });
    await markFailureCauseKnown(fingerprint, note);
    isOpen.value = false;
    onMark();
  };
  if (known !== undefined)
    return <ActionButton name="Remove the mark" run={() => mark(undefined)} />;
  if (!isOpen.value) {
    const open = (): void => {
      // Keep this problem selected, since another may move to the top while the user writes the
      // note.
      updateUrlQuery({ cause: fingerprint });
      toggle(isOpen);
    };
    return (
      <button type="button" onClick={open}>
        Mark as known…
      </button>
    );
  }
  return (
    <form
      class="buttons note"
      onSubmit={(event) => {
        event.preventDefault();
        mark(String(new FormData(event.currentTarget).get("note"))).catch((error: unknown) => {
          problem.value = error;
        });
      }}
    >
      <input
        name="note"
        aria-label="Note"
        placeholder="A note for everyone, kept for 30 days"
        required
        maxLength={NOTE_LENGTH_MAX}
        ref={focusOnMount}
      />
      <button type="submit" class="main">
        Mark as known
      </button>
      <button type="button" onClick={() => toggle(isOpen)}>
        Cancel
      </button>
      <ActionError why={problem.value} />
    </form>
  );
}
