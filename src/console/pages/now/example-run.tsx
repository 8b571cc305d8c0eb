import { useRef } from "preact/hooks";
import { AdminApiError } from "../../api/client.ts";
import { getInvocation, getLastSteps } from "../../api/run.ts";
import { useResource } from "../../frame/resource.ts";
import { linkTo } from "../../frame/router.ts";
import { formatDuration, oneLine, shortId } from "../../model/format.ts";
import type { HealthIssue } from "../../model/issues.ts";
import { groupSteps } from "../../model/step-groups.ts";
import { StateIcon } from "../../parts/state-icon.tsx";
import { Ago } from "../../parts/time.tsx";

const STEPS_SHOWN = 5;
const EVERY_MS = 5_000;
/**
 * The reload interval of the example run while it is not executing. A change of the problem that it
 * illustrates reloads it sooner.
 */
const RESTING_MS = 30_000;
const FORBIDDEN = 403;
let mayReadSteps = true;

/**
 * Fetches the last steps of a run, or none if the user's role may not read payloads. After one
 * refusal it stops asking, so that refusals do not fill the audit log.
 */
async function stepsOf(id: string, signal: AbortSignal): ReturnType<typeof getLastSteps> {
  try {
    return mayReadSteps ? await getLastSteps(id, signal) : [];
  } catch (error) {
    if (!(error instanceof AdminApiError) || error.status !== FORBIDDEN) throw error;
    mayReadSteps = false;
    return [];
  }
}

async function readExample(issue: HealthIssue, id: string, signal: AbortSignal) {
  const [run, all] = await Promise.all([getInvocation(id, signal), stepsOf(id, signal)]);
  return { run, all, issue, atMs: Date.now() };
}

/**
 * Shows the last steps of one run that has the selected problem. A reload may switch to a newer
 * run.
 */
export function ExampleRun(shown: { issue: HealthIssue; id: string; isHolder: boolean }) {
  const latest = useRef(shown);
  latest.current = shown;
  const load = async (signal: AbortSignal, known?: Awaited<ReturnType<typeof readExample>>) => {
    const { issue, id } = latest.current;
    const isSame = known?.issue === issue && Date.now() - known.atMs < RESTING_MS;
    return isSame && known.run.state !== "running" ? known : readExample(issue, id, signal);
  };
  const { value } = useResource("example", load, () => EVERY_MS).state.value;
  if (value === undefined) return null;
  const { run, all } = value;
  const steps = groupSteps(all, run)
    .filter(({ kind }) => kind !== "input" && kind !== "output")
    .slice(-STEPS_SHOWN);
  return (
    <>
      <h3 class="caption">
        {shown.isHolder ? "The holder" : "One of them"}{" "}
        <a class="mono" href={linkTo(["invocations", run.id])}>
          {shortId(run.id)}
        </a>
      </h3>
      <ol class="last-steps">
        {steps.map(({ index, kind, name, startMs, endMs, failure, wakeAtMs }) => {
          const isOpen = endMs === undefined;
          const ended = failure === undefined ? "succeeded" : "failed";
          return (
            <li key={index}>
              <StateIcon state={isOpen ? run.state : ended} />
              <span class="users">
                {kind !== "run" && <span class="soft">{kind} </span>}
                {isOpen ? <b>{oneLine(name)}</b> : oneLine(name)}
              </span>
              <span class="soft">
                {!isOpen && formatDuration(endMs - startMs)}
                {isOpen && wakeAtMs !== undefined && <Ago at={new Date(wakeAtMs).toISOString()} />}
                {isOpen && run.state === "failing" && `try ${run.tries ?? 1}`}
              </span>
            </li>
          );
        })}
      </ol>
      {steps.length === 0 && (
        <p class="users">{oneLine(run.sentence.map(({ text }) => text).join(""))}</p>
      )}
    </>
  );
}
