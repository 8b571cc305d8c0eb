/** The tables on a tenant's page. Each loads and fails by itself. */
import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { InvocationList } from "#core/api-types/lists";
import type { ScopeBudgets } from "#core/api-types/scopes";
import type { StreamList } from "#core/api-types/streams";
import { listTenantObjects } from "../../api/tenants.ts";
import { type Resource, useResource } from "../../frame/resource.ts";
import { linkTo, linkToObject } from "../../frame/router.ts";
import { counted, formatBytes, formatCount, oneLine } from "../../model/format.ts";
import { Meter } from "../../parts/meter.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { Table } from "../../parts/table.tsx";
import { CallTargetLabel } from "../../parts/target.tsx";
import { Ago, formatMinute } from "../../parts/time.tsx";
import { Says } from "../invocations/invocation-table.tsx";
import { KeyHolder } from "../objects/objects-page.tsx";
import { StreamState } from "../streams/streams-page.tsx";

const STREAMS_SHOWN = 5;
/** The number of objects that are listed for each service, at first and on request. */
const OBJECTS = { few: 5, many: 200 };
const OBJECTS_EVERY_MS = 15_000;
/** A budget with less than this part left has the colour of a warning. */
const LOW = 0.1;

interface PartProps<T> {
  readonly title: string;
  readonly of: Resource<T>;
  /** A link or button that leads to the rows that are left out. */
  readonly more?: ComponentChildren;
  readonly children: (value: T) => ComponentChildren;
}

export function Part<T>({ title, of: { value, problem }, more, children }: PartProps<T>) {
  return (
    <section class="tenant-part" aria-label={title}>
      <header>
        <h2 class="caption">{title}</h2>
        {more}
      </header>
      <LoadStatus
        problem={problem}
        {...(value === undefined && { waitsFor: title.toLowerCase() })}
      />
      {value !== undefined && children(value)}
    </section>
  );
}

interface RunsProps {
  readonly label: string;
  readonly list: InvocationList;
  readonly empty: string;
}

export function Runs({ label, list: { invocations, indexing }, empty }: RunsProps) {
  if (invocations.length === 0) {
    return <p class="sheet empty">{indexing === null ? empty : "Runs are being indexed…"}</p>;
  }
  return (
    <Table
      label={label}
      rows={invocations}
      keyOf={({ id }) => id}
      columns={[
        [
          "Run",
          (run) => (
            <>
              <a class="ink" href={linkTo(["invocations", run.id])}>
                <StateIcon state={run.state} /> <CallTargetLabel of={{ ...run, scope: null }} />
              </a>
              <span class="subline small users" data-state={run.state}>
                <Says row={run} searched={[]} />
              </span>
            </>
          ),
          "grows",
        ],
        ["Accepted", ({ created_at }) => <Ago at={created_at} />, "number soft extra"],
      ]}
    />
  );
}

export function Budgets({ budgets, has_more }: ScopeBudgets) {
  if (budgets.length === 0 && !has_more)
    return <p class="sheet empty">It has no budget of its own.</p>;
  return (
    <ul class="sheet budgets">
      {budgets.map(({ level, unit, amount, left, per, resets_at }) => (
        <li key={`${level} ${unit} ${per}`}>
          <b class="users">{oneLine(level)}</b>
          <span class="users">
            {left === 0 ? <b class="tone-failed">Spent</b> : <b>{formatCount(left)} left</b>}
            <span class="soft">
              {left === 0 ? ": " : " of "}
              {formatCount(amount)} {unit} per {per}
            </span>
          </span>
          <Meter part={left / amount} state={left < LOW * amount ? "failing" : "succeeded"} />
          <span class="small soft">
            Resets <Ago at={resets_at} /> ({formatMinute(resets_at)})
          </span>
        </li>
      ))}
      {has_more && <li class="soft">Further limits are left out.</li>}
    </ul>
  );
}

export function Objects({ scope }: { readonly scope: string }) {
  const limit = useSignal(OBJECTS.few);
  const { state, refresh } = useResource(
    scope,
    (signal) => listTenantObjects(scope, limit.peek(), signal),
    () => OBJECTS_EVERY_MS,
  );
  const showMore = () => {
    limit.value = OBJECTS.many;
    refresh();
  };
  const sql = `SELECT DISTINCT service_name, service_key FROM state WHERE scope = '${scope}'`;
  const more =
    limit.value === OBJECTS.few ? (
      <button type="button" class="plain" onClick={showMore}>
        More objects
      </button>
    ) : (
      <a href={linkTo(["sql"], { q: sql })}>There are more: list them with SQL</a>
    );
  return (
    <Part title="Objects" of={state.value} more={state.value.value?.hasMore && more}>
      {({ objects, hasMore }) =>
        objects.length === 0 ? (
          <p class="sheet empty">{hasMore ? "None was found so far." : "No object has state."}</p>
        ) : (
          <Table
            label="Objects"
            rows={objects}
            keyOf={({ service, key }) => `${service}/${key}`}
            columns={[
              [
                "Object",
                (object) => (
                  <a class="ink target users" href={linkToObject(object)}>
                    <b>{oneLine(object.service)}</b>
                    <i>/</i>
                    {oneLine(object.key) || "(empty)"}
                  </a>
                ),
                "grows",
              ],
              ["Lock", (object) => <KeyHolder {...object} />],
              ["State", ({ state_bytes }) => formatBytes(state_bytes), "number soft extra"],
            ]}
          />
        )
      }
    </Part>
  );
}

export function Streams({ scope, of }: { scope: string; of: Resource<StreamList> }) {
  const prefix = `@${scope}/`;
  const { streams = [], next_page: next } = of.value ?? {};
  const isWriting = ({ state }: StreamList["streams"][number]) => Number(state === "writing");
  const more = streams.length > STREAMS_SHOWN && (
    <a href={linkTo(["streams"], { prefix })}>
      {next ? "More streams" : `All ${counted(streams.length, "stream")}`}
    </a>
  );
  return (
    <Part title="Streams" of={of} more={more}>
      {() =>
        streams.length === 0 ? (
          <p class="sheet empty">{next ? "None was found so far." : "It has no stream."}</p>
        ) : (
          <Table
            label="Streams"
            rows={streams.toSorted((a, b) => isWriting(b) - isWriting(a)).slice(0, STREAMS_SHOWN)}
            keyOf={({ stream }) => stream}
            columns={[
              [
                "Stream",
                ({ stream, name }) => (
                  <a class="ink users" href={linkTo(["streams", stream], { prefix })}>
                    <b>{oneLine(name)}</b>
                  </a>
                ),
                "grows",
              ],
              ["State", (stream) => <StreamState {...stream} />],
              ["Size", ({ bytes }) => formatBytes(bytes), "number soft extra"],
            ]}
          />
        )
      }
    </Part>
  );
}
