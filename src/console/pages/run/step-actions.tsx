/** Actions on a step: rerun from it, or enter its result by hand. */
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { readJsonText, reformatJson } from "#base/json-text";
import { KILLED_SENDS_NOTICE, OLD_RESULT_NOTICE } from "#core/api-types/reruns";
import type { InvocationView, RerunBody } from "#core/api-types/views";
import { completeInvocationWait, rerunInvocation } from "../../api/calls.ts";
import { AdminApiError } from "../../api/client.ts";
import { getPayload } from "../../api/run.ts";
import { focusOnMount } from "../../frame/focus.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo, navigate } from "../../frame/router.ts";
import { counted, escapeInvisible, oneLine } from "../../model/format.ts";
import { toEditableInput } from "../../model/input.ts";
import type { Step } from "../../model/step.ts";
import { partsOf } from "../../model/step-parts.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { Form } from "../../parts/form.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { ManualResultForm } from "./complete-wait.tsx";

const NAMED_MAX = 8;
/** An input or result of more bytes than this is not offered for editing before a rerun. */
const EDITED_BYTES_MAX = 256_000;
const HAS_EFFECTS = ["run", "call", "send", "stream"];
const TAKES_RESULTS = ["run", "call", "signal"];

interface StepActionsProps {
  readonly run: InvocationView;
  readonly step: Step;
  readonly steps: readonly Step[];
}

/** Returns the reason why a run cannot be rerun, or undefined if it can. */
export function rerunObstacleOf(run: InvocationView): string | undefined {
  if (run.service_type === "workflow" && run.state === "succeeded")
    return "A workflow that has succeeded keeps its result";
  if (run.ended_at === null) return "It has not ended yet";
  return run.step_count === 0 ? "Its journal was not kept, so its input is missing" : undefined;
}

export function StepActions(props: StepActionsProps) {
  const { run } = props;
  // A rerun begins at the first part of a row, but a result belongs to its `run` step. A streamed
  // step takes none, since its result has to name a draft.
  const step = (props.step.kind === "run" && props.step.group?.lead) || props.step;
  const open = useSignal<"again" | "result" | undefined>(undefined);
  const opener = (form: typeof open.value, name: string, obstacle?: string) => (
    <button
      type="button"
      disabled={obstacle !== undefined}
      title={obstacle}
      onClick={() => {
        open.value = form;
      }}
    >
      {name}
    </button>
  );
  const back = opener(undefined, "Not now");
  if (open.value === "again") return <RerunForm {...props} others={back} />;
  const isOpen = run.ended_at === null && step.kind === "run" && step.endMs === undefined;
  if (open.value === "result" && isOpen) {
    const send = (result: RerunBody) =>
      completeInvocationWait(run.id, { step: step.index, ...result });
    return (
      <ManualResultForm action="Record it" failing="Let it fail" send={send} others={back} first="">
        The step is not tried again. The run continues as if the step had returned this.
      </ManualResultForm>
    );
  }
  if (open.value === "result" && run.ended_at !== null) {
    return <OtherResult {...props} step={step} others={back} />;
  }
  if (isOpen) return <p class="buttons deeds">{opener("result", "Give it a result…")}</p>;
  if (run.ended_at === null) return null;
  const unfinished = unfinishedBefore(props);
  const obstacle = rerunObstacleOf(run) ?? unfinished;
  return (
    <>
      <p class="buttons deeds">
        {opener("again", "Run again from here…", obstacle)}
        {TAKES_RESULTS.includes(step.kind) && opener("result", "Give another result…", obstacle)}
      </p>
      {unfinished !== undefined && obstacle === unfinished && <p class="small soft">{obstacle}.</p>}
    </>
  );
}

/** A rerun keeps all earlier steps, so it is refused if one has no result, as a timeout may not. */
function unfinishedBefore({ step, steps }: StepActionsProps): string | undefined {
  for (const row of steps) {
    const open = partsOf(row).find(({ index, endMs }) => index < step.index && !endMs);
    if (open === undefined) continue;
    const what = open === row.group?.approval?.timer ? "The timeout of" : "The step";
    const name = oneLine(row.name || row.kind, 40);
    return `${what} “${name}” never ended, so a new run can begin there at the latest`;
  }
  return undefined;
}

type FormProps = StepActionsProps & { readonly others: ComponentChildren };

/**
 * The form that reruns from a step, keeping the earlier results. It lists the steps that will run
 * again.
 */
export function RerunForm({ run, step, steps, others }: FormProps) {
  const { value: input, problem } = useEditable(run.id, steps[0]);
  const { rerun, objection } = useRerun(run);
  if (input === undefined) return <LoadStatus problem={problem} waitsFor="its input" />;
  const send = (text: (name: string) => string) => {
    const written = text("input").trim();
    const isChanged = input !== null && written !== input;
    return rerun({ step: step.index, ...(isChanged && { input: readJsonText(written) }) });
  };
  return (
    <>
      <Form class="form" action="Run again" send={send} others={others}>
        <p class="users">
          {repeated(steps, step.index)}
          {step.index > 1 && " Earlier steps keep their results, also with another input."}
          {run.service_type === "workflow"
            ? " The new run replaces this one."
            : run.idempotency_key !== null && ` ${OLD_RESULT_NOTICE}.`}
          {run.state === "killed" && ` ${KILLED_SENDS_NOTICE}.`}
          {input === null && " The input stays the same: it is too long to edit here, or no JSON."}
        </p>
        {input !== null && (
          <label>
            Input
            <textarea
              ref={focusOnMount}
              name="input"
              aria-label="Input"
              spellcheck={false}
              {...showing(input)}
            />
          </label>
        )}
      </Form>
      {objection}
    </>
  );
}

function OtherResult({ run, step, steps, others }: FormProps) {
  const { value: result, problem } = useEditable(run.id, step);
  const { rerun, objection } = useRerun(run);
  if (result === undefined) return <LoadStatus problem={problem} waitsFor="its result" />;
  return (
    <>
      <ManualResultForm
        action="Run again with it"
        failing="With a failure"
        first={result ?? ""}
        send={(given) => rerun({ step: step.index, ...given })}
        others={others}
      >
        {repeated(steps, step.index + 1)}
        {run.state === "killed" && ` ${KILLED_SENDS_NOTICE}.`}
      </ManualResultForm>
      {objection}
    </>
  );
}

function showing(text: string) {
  return { defaultValue: text, rows: Math.min(12, text.split("\n").length + 1) };
}

/**
 * Loads a step's result as editable JSON. The value is null if the result is not JSON or is too
 * long.
 */
function useEditable(id: string, step: Step | undefined) {
  const load = async (): Promise<string | null> => {
    const byteCount = step?.result?.byteCount ?? 0;
    if (step === undefined || byteCount === 0) return "";
    if (byteCount > EDITED_BYTES_MAX) return null;
    const { text } = toEditableInput(await getPayload(id, step.index, "result"));
    return text ? reformatJson(text, 2) : null;
  };
  return useResource(`${id} ${step?.index}`, load).state.value;
}

function repeated(steps: readonly Step[], from: number): string {
  const again = steps.filter((step) => {
    const parts = step.group?.lead ? [step.group.lead] : partsOf(step);
    const hasEffects = HAS_EFFECTS.includes(step.kind) || parts[0]?.called !== undefined;
    return hasEffects && parts.some(({ index }) => index >= from);
  });
  const names = again.slice(0, NAMED_MAX).map(({ name, kind }) => oneLine(name || kind, 40));
  const more = again.length > NAMED_MAX ? ` and ${again.length - NAMED_MAX} more` : "";
  if (again.length === 0) return "A new run continues from here.";
  const count = counted(again.length, "step");
  return `In a new run, ${count} will run again: ${names.join(", ")}${more}.`;
}

/**
 * Provides the function that reruns an invocation. If the server refuses because the object's state
 * has changed, the returned `objection` shows the changes and lets the user force the rerun.
 */
function useRerun({ id }: InvocationView) {
  const refused = useSignal<{ body: RerunBody; message: string } | undefined>(undefined);
  const start = async (body: RerunBody) => {
    const started = await rerunInvocation(id, body);
    navigate(linkTo(["invocations", started]));
    // A workflow keeps its id, and the page no longer follows a run that has ended.
    if (started === id) location.reload();
  };
  const rerun = async (body: RerunBody): Promise<void> => {
    refused.value = undefined;
    await start(body).catch((error: unknown) => {
      if (!(error instanceof AdminApiError && error.code === "RERUN_STATE_CHANGED")) throw error;
      refused.value = { body, message: error.message };
    });
  };
  const { body, message } = refused.value ?? {};
  const objection = message !== undefined && (
    <div class="notice bad" role="alert">
      {message.split("\n").map((line) => (
        <p key={line} class={line.startsWith(" ") ? "mono users" : ""}>
          {escapeInvisible(line.trim())}
        </p>
      ))}
      <ActionButton
        name="Force it"
        isGrave
        warning="The new run may overwrite the present values."
        run={() => start({ ...body, force: true })}
      />
    </div>
  );
  return { rerun, objection };
}
