import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { InvocationMove, MoveBackRequest, MoveOutcome } from "#core/api-types/releases";
import { moveInvocationsBack } from "../../api/releases.ts";
import { linkTo } from "../../frame/router.ts";
import { counted, formatCount, oneLine } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { ReplayNotice } from "./replay-check.tsx";

/** The number of example runs shown for each outcome that needs attention. */
const EXAMPLES_MAX = 5;

const OUTCOMES: Readonly<Record<MoveOutcome, string>> = {
  movable: "would continue with the old code",
  moved: "moved back",
  incompatible: "would break with the old code, and stayed",
  "kept-paused": "stayed paused, as an operator wanted",
  skipped: "could not be checked now, and stayed",
  ended: "ended meanwhile",
  "left-paused": "may be left paused, and must be resumed",
};

interface Group {
  readonly count: number;
  readonly examples: readonly InvocationMove[];
}

interface Progress {
  readonly groups: Readonly<Partial<Record<MoveOutcome, Group>>>;
  /** The number of runs that no request has processed yet. */
  readonly remaining: number;
}

interface MoveBackProps {
  readonly from: string;
  readonly count: number;
  readonly onChange: () => void;
}

/**
 * Moves the runs of a rolled-back deployment to the old code, page by page, for as long as this
 * component is mounted.
 */
export function MoveRunsAfterRollback({ from, count, onChange }: MoveBackProps) {
  const progress = useSignal<Progress | undefined>(undefined);
  const state = useSignal<"idle" | "busy" | "stopping">("idle");
  const stop = (): void => {
    state.value = "stopping";
  };
  useEffect(() => stop, []);
  const walk = (options: MoveBackRequest) => async (): Promise<void> => {
    state.value = "busy";
    progress.value = undefined;
    try {
      let after: string | undefined;
      do {
        const { invocations, remaining, next } = await moveInvocationsBack(from, {
          ...options,
          after,
        });
        progress.value = { groups: grouped(progress.peek(), invocations), remaining };
        after = next ?? undefined;
      } while (after !== undefined && state.peek() === "busy");
    } finally {
      state.value = "idle";
      onChange();
    }
  };
  const obstacle = state.value === "idle" ? undefined : "A check or a move is under way";
  const warning = "Each run is replayed against the old code first, and moves only if it passes.";
  return (
    <>
      {count > 0 && (
        <>
          <ActionButton name="Check them" obstacle={obstacle} run={walk({ dry_run: true })} />
          <ActionButton
            name="Move them back"
            obstacle={obstacle}
            warning={warning}
            run={walk({})}
          />
          <ReplayNotice />
        </>
      )}
      {count > 0 && progress.value?.groups["kept-paused"] !== undefined && (
        <ActionButton
          name="Move and resume paused runs too"
          obstacle={obstacle}
          warning={warning}
          run={walk({ resume_paused: true })}
        />
      )}
      {state.value !== "idle" && (
        <button type="button" disabled={state.value === "stopping"} onClick={stop}>
          Stop
        </button>
      )}
      {progress.value !== undefined && <Outcomes {...progress.value} />}
    </>
  );
}

function grouped(before: Progress | undefined, moves: readonly InvocationMove[]) {
  const groups = { ...before?.groups };
  for (const move of moves) {
    const { count = 0, examples = [] } = groups[move.outcome] ?? {};
    const isShown = move.reason !== undefined && examples.length < EXAMPLES_MAX;
    groups[move.outcome] = { count: count + 1, examples: isShown ? [...examples, move] : examples };
  }
  return groups;
}

function Outcomes({ groups, remaining }: Progress) {
  const found = Object.entries(groups);
  return (
    <div class="notice moving" role="status">
      {found.length === 0 && <p>No run is left here.</p>}
      {found.map(([outcome, { count, examples }]) => (
        <div key={outcome}>
          <p>
            <b>{counted(count, "run")}</b> {OUTCOMES[outcome as MoveOutcome]}.
          </p>
          {examples.map(({ id, target, reason = "" }) => (
            <p key={id} class="small users">
              <a href={linkTo(["invocations", id])}>{oneLine(target)}</a>: {oneLine(reason)}
            </p>
          ))}
        </div>
      ))}
      {remaining > 0 && <p class="soft">Not looked at yet: {formatCount(remaining)}.</p>}
    </div>
  );
}
