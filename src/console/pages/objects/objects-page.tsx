import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { ListedObject } from "#core/api-types/views";
import { listObjectKeys, type ObjectKeyList } from "../../api/objects.ts";
import { listServices } from "../../api/services.ts";
import { moveFocus } from "../../frame/focus.ts";
import { useShortcuts } from "../../frame/keys.ts";
import { lazyLoadedPage } from "../../frame/on-demand.tsx";
import { livePollPauseMs } from "../../frame/other-tabs.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, linkToObject, navigate, updateUrlQuery } from "../../frame/router.ts";
import { counted, formatBytes, formatCount, oneLine } from "../../model/format.ts";
import { sum } from "../../model/issues.ts";
import { EmptyState, PageHead } from "../../parts/page-head.tsx";
import { VirtualRows } from "../../parts/rows.tsx";
import { InScope } from "../../parts/scope-link.tsx";
import { isNarrow } from "../../parts/screen.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { StateIcon } from "../../parts/state-icon.tsx";
import { ObjectPage, ObjectPanel } from "./object-page.tsx";

const ROW = 34;
const KEYS = 100;
const MS_PER_PAGE = 2_000;

const StateIndexPage = lazyLoadedPage("StateIndexPage");

export function ObjectsPage() {
  const { path, query } = currentView.value;
  const [, service, key] = path;
  if (service !== undefined && key === undefined && query.has("sort")) return <StateIndexPage />;
  if (service === undefined || key === undefined) return <KeyedServices service={service} />;
  const name = { service, key, scope: query.get("scope") };
  return <ObjectPage key={linkToObject(name)} name={name} />;
}

function KeyedServices({ service }: { readonly service: string | undefined }) {
  const { state } = useResource("services", listServices, () => 15_000);
  const { value, problem } = state.value;
  if (value === undefined) return <LoadStatus problem={problem} waitsFor="services" isPage />;
  const names = value.filter(({ ty }) => ty !== "Service").map(({ name }) => name);
  const chosen = service ?? names[0];
  if (chosen !== undefined) return <Keys key={chosen} service={chosen} names={names} />;
  return (
    <>
      <PageHead strong="No service has keys yet" rest="." tone="plain" />
      <EmptyState command="stet deployments register http://localhost:9080">
        Objects and workflows keep a state for each key. Register a deployment that has one:
      </EmptyState>
    </>
  );
}

/** With more services than this, a dropdown replaces the tabs, which would fill the page. */
const TABS_MAX = 12;

function Tabs({ names, chosen }: { readonly names: readonly string[]; readonly chosen: string }) {
  if (names.length > TABS_MAX) {
    return (
      <p class="tabs">
        <select
          aria-label="Service"
          value={chosen}
          onChange={(event) => navigate(linkTo(["objects", event.currentTarget.value]))}
        >
          {names.map((name) => (
            <option key={name} value={name}>
              {oneLine(name, 80)}
            </option>
          ))}
        </select>
      </p>
    );
  }
  return (
    <nav class="tabs" aria-label="Services">
      {names.map((name) => (
        <a
          key={name}
          class="users"
          href={linkTo(["objects", name])}
          aria-current={name === chosen ? "page" : undefined}
        >
          {oneLine(name, 80)}
        </a>
      ))}
    </nav>
  );
}

function Keys({ service, names }: { readonly service: string; readonly names: readonly string[] }) {
  const prefix = currentView.value.query.get("prefix") ?? "";
  const wanted = useSignal(KEYS);
  const { state, refresh } = useResource<ObjectKeyList>(
    `${service}\n${prefix}`,
    (signal, known): Promise<ObjectKeyList> => {
      const takesParts: boolean = state.peek().value === undefined;
      return listObjectKeys(service, { prefix, wanted: wanted.peek(), known, takesParts }, signal);
    },
    pauseAfter,
  );
  const { value, problem } = state.value;
  const objects = value?.objects ?? [];
  const hasMore = value !== undefined && value.next !== null;
  const at = currentView.value.query.get("at");
  const named = objects.findIndex((each) => idOf(each) === at);
  // A narrow screen has no space for a panel beside the list, so select nothing.
  const chosen = isNarrow.value
    ? -1
    : named >= 0
      ? named
      : objects.indexOf(busiestOf(objects) as ListedObject);
  const object = objects[chosen];
  const open = (each: ListedObject) => navigate(linkToObject({ service, ...each }));
  // Keys arrive in no particular order. Put the shown key in the URL, so that it stays selected
  // when more arrive.
  useEffect(() => {
    if (object !== undefined && named < 0) updateUrlQuery({ at: idOf(object) });
  }, [object === undefined, named]);
  useShortcuts([{ key: "s", does: "find a key", run: () => moveFocus("#prefix") }]);
  const readOn = (): void => {
    wanted.value += KEYS;
    refresh();
  };
  return (
    <>
      <PageHead {...describe(service, value)}>
        {hasMore && !value.isPartial && (
          <button type="button" onClick={readOn}>
            More keys
          </button>
        )}
        <button
          type="button"
          onClick={() => navigate(linkTo(["objects", service], { sort: "key" }))}
        >
          Filter by value
        </button>
      </PageHead>
      <form
        class="sheet ask keys-ask"
        role="search"
        onSubmit={(event) => {
          event.preventDefault();
          const typed = String(new FormData(event.currentTarget).get("prefix"));
          updateUrlQuery({ prefix: typed, at: undefined }, false);
          event.currentTarget.querySelector("input")?.blur();
        }}
      >
        <Tabs names={names} chosen={service} />
        <input
          id="prefix"
          name="prefix"
          key={prefix}
          aria-label="Key begins with"
          autocomplete="off"
          placeholder="Key begins with …"
          defaultValue={prefix}
        />
      </form>
      <LoadStatus problem={problem} {...(value === undefined ? { waitsFor: "keys" } : {})} />
      {value !== undefined && objects.length === 0 && !hasMore && (
        <p class="sheet empty">
          {prefix === "" ? "No key has a state or a run now." : "No key begins with this."}{" "}
          <a href={linkTo(["services", service], { key: prefix })}>Call a handler</a>
        </p>
      )}
      {objects.length > 0 && (
        <div class="split fills object-list">
          <VirtualRows
            label="Keys"
            class="keyed"
            rows={objects}
            height={ROW}
            headHeight={ROW}
            chosen={chosen}
            choose={(each) => (isNarrow.value ? open(each) : updateUrlQuery({ at: idOf(each) }))}
            open={open}
            head={
              <>
                <span>Key</span>
                <span>Runs</span>
                <span class="number">State</span>
              </>
            }
            row={(each) => <KeyRow service={service} object={each} />}
          />
          {object !== undefined && <ObjectPanel key={idOf(object)} name={{ service, ...object }} />}
        </div>
      )}
    </>
  );
}

function pauseAfter({ isPartial, pageCount }: ObjectKeyList): number {
  if (isPartial) return 0;
  return pageCount === 1 ? livePollPauseMs() : pageCount * MS_PER_PAGE;
}

/**
 * Returns an object's id as `scope/key`, which is unambiguous because a scope contains no slash.
 */
function idOf({ key, scope }: ListedObject): string {
  return `${scope ?? ""}/${key}`;
}

/** Returns the object with the longest queue, or the first object if none has a queue. */
function busiestOf(objects: readonly ListedObject[]): ListedObject | undefined {
  return objects.toSorted((left, right) => right.waiting - left.waiting)[0];
}

function describe(service: string, list: ObjectKeyList | undefined) {
  const name = oneLine(service, 80);
  if (list === undefined) return { strong: name, rest: "", tone: "plain", lead: "…" } as const;
  const { objects, next, isPartial } = list;
  if (isPartial) {
    const strong = `${counted(objects.length, "key")} of ${name}`;
    return { strong, rest: " so far.", tone: "plain", lead: "Still searching…" } as const;
  }
  const held = objects.filter(({ holder }) => holder !== null).length;
  const longest = busiestOf(objects);
  const some = held === 0 ? "No key is" : counted(held, "key is", "keys are");
  const bytes = formatBytes(sum(objects.map(({ state_bytes }) => state_bytes)));
  return {
    strong: `${next === null ? "" : "The first "}${counted(objects.length, "key")} of ${name}`,
    rest: longest?.waiting
      ? `; ${counted(longest.waiting, "run waits", "runs wait")} for ${oneLine(longest.key, 40)}.`
      : ".",
    tone: "plain",
    lead: `${bytes} of state. ${some} held by a run.`,
  } as const;
}

function KeyRow({ service, object }: { readonly service: string; readonly object: ListedObject }) {
  const { key, scope, state_keys, state_bytes } = object;
  return (
    <>
      <span>
        <a class="ink users" href={linkToObject({ service, key, scope })} tabIndex={-1}>
          <b>{oneLine(key) || "(empty)"}</b>
        </a>
        {scope !== null && <InScope scope={scope} tabIndex={-1} />}
      </span>
      <span>
        <KeyHolder {...object} />
      </span>
      <span class="number soft">
        {state_keys > 0 ? `${counted(state_keys, "value")}, ${formatBytes(state_bytes)}` : "none"}
      </span>
    </>
  );
}

/** Says whether a run holds an object's key, and links to that run. */
export function KeyHolder({ holder, waiting }: ListedObject) {
  if (holder === null) return <span class="soft">free</span>;
  return (
    <a class="ink" href={linkTo(["invocations", holder])} tabIndex={-1}>
      <StateIcon state="running" /> held
      {waiting > 0 && <b>, {formatCount(waiting)} waiting</b>}
    </a>
  );
}
