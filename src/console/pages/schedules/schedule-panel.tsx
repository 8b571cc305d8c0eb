import { useSignal } from "@preact/signals";
import type { ScheduleFiringReply, ScheduleReply } from "#core/api-types/schedules";
import { changeSchedule, deleteSchedule, getSchedule, putSchedule } from "../../api/schedules.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo, navigate } from "../../frame/router.ts";
import { toggle } from "../../frame/toggle.ts";
import { counted, escapeInvisible, oneLine, shortenIds } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { JsonEditor } from "../../parts/json-editor.tsx";
import { InScope } from "../../parts/scope-link.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { Ago, Time } from "../../parts/time.tsx";
import { SCHEDULE_STATE_ICONS } from "./schedules-page.tsx";

const EVERY_MS = 3_000;

interface PanelProps {
  readonly name: string;
  readonly onChange: () => void;
}

/** Shows one schedule: its next due time, its actions and its recent results. */
export function SchedulePanel({ name, onChange }: PanelProps) {
  const { state, refresh } = useResource(
    name,
    (signal) => getSchedule(name, signal),
    () => EVERY_MS,
  );
  const isEdited = useSignal(false);
  const { value, problem } = state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="the schedule" />;
  const change = (kind: "pause" | "resume" | "trigger") => async () => {
    await changeSchedule(name, kind);
    refresh();
    onChange();
  };
  const isPaused = value.state === "paused" || value.state === "stopped";
  return (
    <>
      <h2 class="users">{oneLine(name)}</h2>
      <Answer {...value} />
      <LastProblem {...value} />
      <dl class="pairs">
        <dt>Calls</dt>
        <dd class="users">
          {escapeInvisible(value.definition.call)}
          {value.definition.scope && <InScope scope={value.definition.scope} />}
        </dd>
        <dt>When</dt>
        <dd class="users">{escapeInvisible(value.when)}</dd>
      </dl>
      <div class="buttons">
        <ActionButton
          name={isPaused ? "Resume" : "Pause"}
          run={change(isPaused ? "resume" : "pause")}
        />
        <ActionButton name="Call now" run={change("trigger")} />
        <button type="button" onClick={() => toggle(isEdited)}>
          Edit
        </button>
        <ActionButton
          name="Delete"
          isGrave
          warning="This cannot be undone; running calls continue."
          run={async () => {
            await deleteSchedule(name);
            navigate(linkTo(["schedules"]));
            onChange();
          }}
        />
      </div>
      <LoadStatus problem={problem} />
      {isEdited.value && (
        <JsonEditor
          label="Definition"
          value={value.definition}
          save={async (definition) => {
            await putSchedule(name, definition, value.revision);
            isEdited.value = false;
            refresh();
          }}
        />
      )}
      <Results {...value} />
    </>
  );
}

/** Says when the schedule is next due, or why it is not. */
function Answer({ next, sentence, idle_reason }: ScheduleReply) {
  const reason = idle_reason ?? sentence;
  if (next === null)
    return <p>{escapeInvisible(reason.charAt(0).toUpperCase() + reason.slice(1))}.</p>;
  return (
    <p>
      Next <Ago at={next} />, at <Time at={next} />.
    </p>
  );
}

/** Shows why the schedule's last firing did not succeed. Shows nothing if it did. */
function LastProblem({ results: [last] }: ScheduleReply) {
  if (last === undefined || last.reason === null) return null;
  return (
    <p class="excerpt users" data-state={last.outcome}>
      {escapeInvisible(last.reason)}
    </p>
  );
}

function Results({ running, waiting, results, calls }: ScheduleReply) {
  const all: readonly RowProps[] = [
    ...waiting.map((each) => ({ ...each, outcome: "queued" })),
    ...running.map((each) => ({ ...each, outcome: "running" })),
    ...results,
  ];
  return (
    <>
      <h3 class="caption">
        {counted(calls, "call")} so far{results.length < calls && ", the last ones"}
      </h3>
      <ul class="brief">
        {all.map((each) => (
          <Row key={`${each.due} ${each.cause} ${each.invocation_id}`} {...each} />
        ))}
      </ul>
    </>
  );
}

interface RowProps extends ScheduleFiringReply {
  readonly until?: string | undefined;
  readonly outcome: string;
  readonly invocation_id?: string | null;
  readonly reason?: string | null;
}

function Row({ due, until, outcome, invocation_id: id, reason }: RowProps) {
  const label =
    typeof id === "string" ? <a href={linkTo(["invocations", id])}>{outcome}</a> : outcome;
  return (
    <li>
      <span class="users" title={escapeInvisible(reason ?? "")}>
        <StateIcon state={SCHEDULE_STATE_ICONS[outcome] ?? outcome} /> {label}{" "}
        <span class="soft">{oneLine(shortenIds(reason ?? ""))}</span>
      </span>
      <Time at={due} />
      {until !== undefined && [" to ", <Time key="until" at={until} />]}
    </li>
  );
}
