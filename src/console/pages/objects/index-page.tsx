/**
 * Lists the objects of a service with the values of its state index, with filtering, sorting and
 * paging.
 */

import {
  explainIncompleteList,
  type ListedObject,
  type ObjectListWithFields,
} from "#core/api-types/object-lists";
import { parseObjectFilters } from "#core/model/services/object-filters";
import { AdminApiError, isForbidden } from "../../api/client.ts";
import { findObjects } from "../../api/object-lists.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, linkToObject, navigate, updateUrlQuery } from "../../frame/router.ts";
import { counted, oneLine, truncateMiddle } from "../../model/format.ts";
import { PageHead } from "../../parts/page-head.tsx";
import { InScope } from "../../parts/scope-link.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";

const BUILDING_MS = 2_000;
/**
 * The usual poll interval of the object list. It is long because, with encryption at rest, each
 * request has to read the objects' state.
 */
const USUAL_MS = 15_000;
const ADVICE = 'Add metadata like stet.index = "status, touched", and register it again.';
/** Matches one condition. Spaces separate conditions, except inside quotes. */
const WORD = /(?:"(?:\\.|[^"\\])*"|\S)+/g;

/**
 * The list of objects, or the message of an error that a retry would not fix, such as a missing
 * index.
 */
type Answer = ObjectListWithFields | string;

export function StateIndexPage() {
  const { path, query } = currentView.value;
  const [, service = ""] = path;
  const { state } = useResource<Answer>(
    `${service}?${query}`,
    (signal) => ask(service, query, signal),
    (answer) => (typeof answer === "string" ? undefined : answer.building ? BUILDING_MS : USUAL_MS),
  );
  const { value, problem } = state.value;
  const list = typeof value === "string" ? undefined : value;
  const name = oneLine(service, 80);
  const cursor = list?.cursor ?? null;
  const isLater = query.has("cursor");
  const which = isLater ? "The next " : cursor === null ? "" : "The first ";
  const strong = list ? `${which}${counted(list.objects.length, "object")} of ${name}` : name;
  const lead = list && `The index has ${list.fields.join(", ")}. Choose a column to sort by it.`;
  return (
    <>
      <PageHead strong={strong} rest={list ? "." : ""} tone="plain" lead={lead ?? "By value"}>
        {isLater && <Turn cursor={undefined} title="First page" />}
        {cursor !== null && <Turn cursor={cursor} title="Next page" />}
        <button type="button" onClick={() => navigate(linkTo(["objects", service]))}>
          All keys
        </button>
      </PageHead>
      <Filters key={`${query.get("scope")}/${query.get("where")}`} query={query} />
      <LoadStatus
        problem={typeof value === "string" ? value : problem}
        {...(value === undefined ? { waitsFor: "objects" } : {})}
      />
      {list && (list.building || !list.complete) && (
        <p class="notice" role="status">
          {explainIncompleteList(list) ??
            "The index is still being built, but this list is complete"}
          .
        </p>
      )}
      {list && <Found service={service} list={list} sort={query.get("sort") ?? ""} />}
    </>
  );
}

async function ask(service: string, query: URLSearchParams, signal: AbortSignal): Promise<Answer> {
  const where = parseObjectFilters(query.get("where")?.match(WORD) ?? []);
  if (typeof where === "string") return where;
  const given = ["scope", "sort", "cursor"].map((name) => [name, query.get(name) || undefined]);
  try {
    return await findObjects(service, { ...Object.fromEntries(given), where }, signal);
  } catch (error) {
    if (!(error instanceof AdminApiError)) throw error;
    if (error.code === "INDEX_MISSING") return `${error.message}. ${ADVICE}`;
    if (isForbidden(error)) return error.message;
    throw error;
  }
}

function Turn({ cursor, title }: { readonly cursor: string | undefined; readonly title: string }) {
  return (
    <button type="button" onClick={() => updateUrlQuery({ cursor }, false)}>
      {title}
    </button>
  );
}

function Filters({ query }: { readonly query: URLSearchParams }) {
  return (
    <form
      class="sheet ask keys-ask index-ask"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        const typed = new FormData(event.currentTarget);
        const [scope, where] = ["scope", "where"].map((name) => String(typed.get(name)).trim());
        updateUrlQuery({ scope, where, cursor: undefined }, false);
      }}
    >
      <input
        name="scope"
        aria-label="Scope"
        autocomplete="off"
        placeholder="All scopes"
        defaultValue={query.get("scope") ?? ""}
      />
      <input
        name="where"
        aria-label="Conditions"
        autocomplete="off"
        placeholder='Conditions, like status=open size>=10 title^="Re: "'
        defaultValue={query.get("where") ?? ""}
      />
      <button type="submit">Filter</button>
    </form>
  );
}

interface FoundProps {
  readonly service: string;
  readonly list: ObjectListWithFields;
  readonly sort: string;
}

function Found({ service, list: { fields, objects, cursor }, sort }: FoundProps) {
  if (objects.length === 0) {
    const text = cursor === null ? "No object matches." : "No match so far. Try the next page.";
    return <p class="sheet empty">{text}</p>;
  }
  return (
    <div class="sheet listing indexed">
      <table aria-label="Objects">
        <thead>
          <tr>
            {["key", ...fields].map((field) => (
              <Heading key={field} field={field} sort={sort} />
            ))}
          </tr>
        </thead>
        <tbody>
          {objects.map((object) => (
            <Row
              key={`${object.scope ?? ""}/${object.key}`}
              service={service}
              fields={fields}
              object={object}
            />
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Heading({ field, sort }: { readonly field: string; readonly sort: string }) {
  const order = sort === field ? "ascending" : sort === `-${field}` ? "descending" : undefined;
  const next = order === "ascending" ? `-${field}` : field;
  return (
    <th aria-sort={order}>
      <button
        type="button"
        class="users"
        onClick={() => updateUrlQuery({ sort: next, cursor: undefined })}
      >
        {field}
        {order && <span aria-hidden="true">{order === "ascending" ? " ↑" : " ↓"}</span>}
      </button>
    </th>
  );
}

interface RowProps {
  readonly service: string;
  readonly fields: readonly string[];
  readonly object: ListedObject;
}

/**
 * The table row of one object. Values are shown as JSON, so that the text "7" differs from the
 * number.
 */
function Row({ service, fields, object: { scope, key, values } }: RowProps) {
  return (
    <tr>
      <td>
        <a class="ink users" href={linkToObject({ service, key, scope })}>
          <b>{short(key) || "(empty)"}</b>
        </a>
        {scope !== null && <InScope scope={scope} />}
      </td>
      {fields.map((field) => (
        <td key={field} class={values[field] === null ? "soft" : "users"}>
          {short(JSON.stringify(values[field] ?? null))}
        </td>
      ))}
    </tr>
  );
}

function short(text: string): string {
  return oneLine(truncateMiddle(text, 60));
}
