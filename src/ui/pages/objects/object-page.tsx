import { printWord } from "#filter-words";
import type { ObjectView } from "../../../admin/console/api-types.ts";
import type { InvocationList } from "../../../admin/console/list-types.ts";
import { listInvocations } from "../../api/invocations.ts";
import { getObject } from "../../api/objects.ts";
import { useKeys } from "../../frame/keys.ts";
import { livePause } from "../../frame/neighbours.ts";
import { goBack, to } from "../../frame/place.ts";
import { useResource } from "../../frame/resource.ts";
import { bothEnds, counted, oneLine, visible } from "../../model/format.ts";
import type { Sentence } from "../../model/sentence.ts";
import { Mark } from "../../parts/mark.tsx";
import { Problem, SentenceLine } from "../../parts/sentence.tsx";
import { InvocationTable } from "../invocations/invocation-table.tsx";
import { KeyLine } from "./key-line.tsx";
import { StateTable } from "./state-table.tsx";

const EVERY_MS = 2_000;
const RUNS_SHOWN = 20;
const TITLE_CHARACTERS = 100;

interface ObjectPageProps {
  readonly service: string;
  /** Its key; `key` belongs to the renderer. */
  readonly name: string;
}

/** One object or workflow: what is in it, who holds it, who waits, and what ran. */
export function ObjectPage({ service, name }: ObjectPageProps) {
  const { state, refresh } = useResource(
    `${service}/${name}`,
    (signal) => getObject(service, name, signal),
    () => EVERY_MS,
  );
  useKeys([{ key: "Escape", does: "back", run: () => goBack(to(["objects", service])) }]);
  const { value, problem } = state.value;
  const words = `${printWord("service", [service])} ${printWord("key", [name])}`;
  if (value === undefined) return <Problem problem={problem} waitsFor="the object" />;
  return (
    <>
      <h1 class="users" title={visible(name)}>
        <a href={to(["objects", service])}>{oneLine(service)}</a> <span class="soft">/</span>{" "}
        {bothEnds(oneLine(name), TITLE_CHARACTERS) || "(empty)"}
      </h1>
      <SentenceLine {...describe(value)} />
      <Problem problem={problem} />
      {value.queue.length > 0 && (
        <>
          <h2>In line</h2>
          <KeyLine object={value} />
        </>
      )}
      {value.promises.length > 0 && <Promises {...value} />}
      <StateTable object={value} onChange={refresh} />
      <LastRuns words={words} />
    </>
  );
}

const DOING: Readonly<Record<string, string>> = {
  failing: ", and keeps failing",
  paused: ", and is paused",
  waiting: ", and waits",
};

function describe({ holder, waiting, state, has_lost_holder: isLost }: ObjectView): Sentence {
  if (holder === null) {
    const rest = state.length === 0 ? ", and it has no state." : ".";
    return { strong: "No run holds it", rest, tone: "plain" };
  }
  const { handler, state: doing } = holder;
  const line = waiting === 0 ? "no other waits" : `${counted(waiting, "other")} in line behind it`;
  const isStuck = isLost === true || doing === "failing" || doing === "paused";
  const does = isLost ? ", and has lost its deployment" : DOING[doing ?? "running"];
  return {
    strong: `${oneLine(handler)} holds it${does ?? ""}`,
    rest: `; ${line}.`,
    tone: isStuck && waiting > 0 ? "failing" : "plain",
  };
}

const PROMISE_MARKS = { open: "waiting", resolved: "succeeded", rejected: "failed" } as const;

function Promises({ promises }: ObjectView) {
  return (
    <>
      <h2>Promises</h2>
      <div class="wide">
        <table class="table">
          <tbody>
            {promises.map(({ name, state, value, failure, waiting }) => (
              <tr key={name}>
                <td class="users">
                  <Mark state={PROMISE_MARKS[state]} /> <b>{visible(name)}</b>
                </td>
                <td>{state}</td>
                <td class="mono users">{oneLine(failure?.message ?? value ?? "")}</td>
                <td class="soft">{waiting > 0 && `${counted(waiting, "run")} wait for it`}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

function LastRuns({ words }: { readonly words: string }) {
  const { state } = useResource(
    words,
    (signal, known: InvocationList | undefined) =>
      listInvocations({ show: words, limit: RUNS_SHOWN, about: true }, signal, known),
    livePause,
  );
  const rows = state.value.value?.invocations ?? [];
  if (rows.length === 0) return null;
  return (
    <>
      <h2>
        <a href={to(["invocations"], { show: words })}>Runs of this key</a>
      </h2>
      <InvocationTable rows={rows} hasMore={false} readOn={async () => undefined} />
    </>
  );
}
