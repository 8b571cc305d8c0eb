import type { InvocationList } from "#core/api-types/lists";
import type { ObjectView } from "#core/api-types/views";
import { listInvocations } from "../../api/invocations.ts";
import { getObject, type ObjectName } from "../../api/objects.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { livePollPauseMs } from "../../frame/other-tabs.ts";
import { useResource } from "../../frame/resource.ts";
import { goBack, linkTo, linkToObject } from "../../frame/router.ts";
import { counted, escapeInvisible, oneLine, truncateMiddle } from "../../model/format.ts";
import type { Sentence } from "../../model/sentence.ts";
import { Card } from "../../parts/card.tsx";
import { LoadStatus, SentenceLine } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { Ago } from "../../parts/time.tsx";
import { InvocationTable } from "../invocations/invocation-table.tsx";
import { LockQueue, objectFilterOf } from "./lock-queue.tsx";
import { StateTable } from "./state-table.tsx";

const EVERY_MS = 2_000;
const RUNS_SHOWN = 20;
const TITLE_CHARACTERS = 100;

interface ObjectProps {
  readonly name: ObjectName;
}

function useObject(name: ObjectName) {
  return useResource(
    linkToObject(name),
    (signal) => getObject(name, signal),
    () => EVERY_MS,
  );
}

/**
 * The page of one object or workflow: its state, the holder of its key, its queue and its recent
 * runs.
 */
export function ObjectPage({ name }: ObjectProps) {
  const { state, refresh } = useObject(name);
  const list = linkTo(["objects", name.service]);
  useShortcuts([{ key: "Escape", does: "back", run: () => goBack(list) }]);
  const { value, problem } = state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="the object" isPage />;
  return (
    <>
      <header class="run-head">
        <p class="small soft">
          <a href={linkTo(["objects"])}>Objects</a> › <a href={list}>{oneLine(name.service)}</a>
        </p>
        <h1>
          <Title name={name} />
        </h1>
        <SentenceLine {...describe(value)} />
        <Expiry {...value} />
        <div class="tools">
          <a
            class="button"
            href={linkTo(["services", name.service], { key: name.key, scope: name.scope ?? "" })}
          >
            Call a handler
          </a>
          {name.scope === null && value.state.length === 0 && (
            <a class="button" href={linkTo(["objects", name.service], { prefix: name.key })}>
              Find this key in scopes
            </a>
          )}
        </div>
      </header>
      <LoadStatus problem={problem} />
      <div class="split object">
        <div>
          <LastRuns words={objectFilterOf(name)} />
        </div>
        <div>
          {value.holder !== null && (
            <Card title="In line">
              <LockQueue object={value} />
            </Card>
          )}
          <Card title="State">
            <StateTable object={value} onChange={refresh} />
          </Card>
          {value.promises.length > 0 && (
            <Card title="Promises">
              <Promises {...value} />
            </Card>
          )}
        </div>
      </div>
    </>
  );
}

/** Shows the selected object beside the list of keys. */
export function ObjectPanel({ name }: ObjectProps) {
  const { state, refresh } = useObject(name);
  const { value, problem } = state.value;
  return (
    <aside class="sheet detail preview" aria-label="Selected object" aria-busy={!value && !problem}>
      <header>
        <h2>
          <Title name={name} />
        </h2>
        <a class="button" href={linkToObject(name)}>
          Open <kbd>Enter</kbd>
        </a>
      </header>
      <LoadStatus problem={problem} {...(value === undefined && { waitsFor: "the object" })} />
      {value !== undefined && (
        <>
          <SentenceLine {...describe(value)} />
          <Expiry {...value} />
          {value.holder !== null && <LockQueue object={value} />}
          {value.promises.length > 0 && <h3 class="caption">Promises</h3>}
          <Promises {...value} />
          <h3 class="caption">State</h3>
          <StateTable object={value} onChange={refresh} />
        </>
      )}
    </aside>
  );
}

function Title({ name: { service, key, scope } }: ObjectProps) {
  return (
    <span class="target users" title={escapeInvisible(key)}>
      <b>{oneLine(service)}</b>
      <i>/</i>
      {truncateMiddle(oneLine(key), TITLE_CHARACTERS) || "(empty)"}{" "}
      {scope !== null && (
        <a class="tag" href={linkTo(["tenants", scope])}>
          scope {oneLine(scope)}
        </a>
      )}
    </span>
  );
}

function Expiry({ expiry, as_of }: ObjectView) {
  if (expiry === undefined) return null;
  return (
    <p class="small soft users">
      Its state expires {expiry.at > as_of ? <Ago at={expiry.at} /> : "soon"}, unless it is written
      again.
      {expiry.handler !== null && ` ${oneLine(expiry.handler)} runs first.`}
      {expiry.is_walking && " Stet is still going through the objects after a change."}
    </p>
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
    <dl class="state-then">
      {promises.map(({ name, state, value, failure, waiting }) => (
        <div key={name}>
          <dt class="users">
            <StateIcon state={PROMISE_MARKS[state]} /> <b>{escapeInvisible(name)}</b>{" "}
            <span class="small soft">
              {state}
              {waiting > 0 && `, ${counted(waiting, "run waits", "runs wait")} for it`}
            </span>
          </dt>
          <dd class="mono users">{oneLine(failure?.message ?? value ?? "")}</dd>
        </div>
      ))}
    </dl>
  );
}

function LastRuns({ words }: { readonly words: string }) {
  const { state } = useResource(
    words,
    (signal, known: InvocationList | undefined) =>
      listInvocations({ show: words, limit: RUNS_SHOWN, about: true }, signal, known),
    livePollPauseMs,
  );
  const { value, problem } = state.value;
  const rows = value?.invocations ?? [];
  return (
    <section>
      <h2 class="caption">
        <a class="ink" href={linkTo(["invocations"], { show: words })}>
          Runs of this key
        </a>
      </h2>
      <LoadStatus problem={problem} />
      {rows.length > 0 ? (
        <InvocationTable rows={rows} hasMore={false} readOn={async () => undefined} />
      ) : (
        <p class="sheet empty">{value?.indexing === null ? "None is kept." : "Reading them…"}</p>
      )}
    </section>
  );
}
