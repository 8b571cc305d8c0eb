import { useSignal } from "@preact/signals";
import {
  formatDependentCount,
  type ReplayedStep,
  type ReplayProblem,
  type ReplayReport,
} from "#core/api-types/replay-check";
import { traitsOfStepKind } from "#core/journal/step-kinds";
import { type ReplayCheckTarget, runReplayCheck } from "../../api/services.ts";
import { linkTo } from "../../frame/router.ts";
import { counted, escapeInvisible, shortId } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";

/**
 * A button that replays runs against other code, and shows which runs would break at which step.
 */
export function ReplayCheck({
  name,
  code,
}: {
  readonly name: string;
  readonly code: ReplayCheckTarget;
}) {
  const report = useSignal<ReplayReport | undefined>(undefined);
  const run = async (): Promise<void> => {
    report.value = undefined;
    report.value = await runReplayCheck(code);
  };
  return (
    <div class="replay">
      <ActionButton name={name} run={run} /> <ReplayNotice />
      <div role="status">
        {report.value !== undefined && <ReplayReportView report={report.value} />}
      </div>
    </div>
  );
}

/** Stands beside each button that starts a check, so that the user reads it beforehand. */
export function ReplayNotice() {
  return <span class="small soft">A check runs no step, but code outside steps runs again.</span>;
}

export function ReplayReportView({ report }: { readonly report: ReplayReport }) {
  const { skipped, handlers, already_failing: old = 0 } = report;
  return (
    <>
      <p>
        <strong>{verdictOf(report)}</strong>
        {report.skipped_calls?.map(({ message }) => ` ${message}.`) ??
          (skipped > 0 && ` ${counted(skipped, "run")} could not be checked.`)}
        {report.has_more && " That is a sample: further runs were not checked."}
        {old > 0 && ` Failing already, and not counted: ${counted(old, "run")}.`}
      </p>
      {handlers.flatMap(({ handler, problems }) =>
        problems.map((problem) => (
          <ReplayProblemNotice
            key={`${handler} ${problem.kind} ${problem.problem}`}
            handler={handler}
            found={problem}
          />
        )),
      )}
    </>
  );
}

function verdictOf({
  calls,
  failures,
  unstarted = 0,
  already_failing: old = 0,
}: ReplayReport): string {
  if (calls === old) return `There is no ${old > 0 ? "other" : "unfinished"} run to check.`;
  const runs = counted(calls - old, unstarted > 0 ? "unfinished or coming run" : "unfinished run");
  return failures === 0
    ? `${runs} would continue with this code.`
    : `${failures} of ${runs} would break with this code.`;
}

interface BreakageProps {
  /** The handler whose runs would break. Omitted on the page of a single run. */
  readonly handler?: string;
  readonly found: ReplayProblem;
}

export function ReplayProblemNotice({ handler, found }: BreakageProps) {
  const { count, kind, example, step, recorded, attempted, problem } = found;
  const sides = recorded && attempted && [wordsOf(recorded), wordsOf(attempted)];
  // Contrast the recorded and the attempted step only if their kind or name differs. Otherwise they
  // differ in their values, which only the problem's message shows.
  const differs = sides !== undefined && sides[0] !== sides[1];
  const isSource = kind === "schedule" || kind === "subscription";
  return (
    <div class="notice bad">
      <p>
        {handler !== undefined && (
          <>
            <span class="users">{escapeInvisible(handler)}</span>:{" "}
            {kind === undefined ? counted(count, "run") : formatDependentCount(kind, count)}, such
            as{" "}
            <a class="mono" href={linkTo(pathOf(found))}>
              {isSource ? escapeInvisible(example) : shortId(example)}
            </a>
            .{" "}
          </>
        )}
        {differs && (
          <>
            Step {step} was <code class="users">{sides[0]}</code>, and is now{" "}
            <code class="users">{sides[1]}</code>.
          </>
        )}
      </p>
      <details open={!differs}>
        <summary class="soft">Details</summary>
        <pre class="stack users">{problem.split("\n").map(escapeInvisible).join("\n")}</pre>
      </details>
    </div>
  );
}

function pathOf({ kind, example }: ReplayProblem): readonly string[] {
  if (kind === "subscription") return ["subscriptions"];
  return [kind === "schedule" ? "schedules" : "invocations", example];
}

function wordsOf({ kind, name }: ReplayedStep): string {
  return `${traitsOfStepKind(kind).word ?? kind} ${escapeInvisible(name)}`.trim();
}
