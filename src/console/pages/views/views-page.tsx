import { useEffect } from "preact/hooks";
import type { SavedView } from "#core/api-types/saved-views";
import { deleteView, listViews } from "../../api/views.ts";
import { useResource } from "../../frame/resource.ts";
import { currentView, linkTo, navigate } from "../../frame/router.ts";
import { counted, oneLine } from "../../model/format.ts";
import { ActionButton } from "../../parts/action-button.tsx";
import { EmptyState, PageHead } from "../../parts/page-head.tsx";
import { CopySavedViewLink } from "../../parts/save-view.tsx";
import { LoadStatus } from "../../parts/sentence.tsx";
import { type Column, Table } from "../../parts/table.tsx";
import { Ago } from "../../parts/time.tsx";

const EVERY_MS = 5_000;

/** Lists all saved views. If the path names a view, the page redirects to it. */
export function ViewsPage() {
  const { state, refresh } = useResource("views", listViews, () => EVERY_MS);
  const { value: views, problem } = state.value;
  const [, name] = currentView.value.path;
  const link = views?.find((view) => view.name === name)?.link;
  useEffect(() => {
    if (link !== undefined) navigate(linkTo([]) + link, { replace: true });
  }, [link]);
  if (views === undefined || link !== undefined) {
    return <LoadStatus problem={problem} waitsFor="views" isPage />;
  }
  const count = views.length === 0 ? "No saved view yet" : counted(views.length, "saved view");
  return (
    <>
      <PageHead
        strong={name === undefined ? count : `There is no view named “${oneLine(name, 80)}”`}
        rest="."
        tone={name === undefined ? "plain" : "failing"}
        lead="Everyone sees the same views, and finds them by name in the search field."
      />
      <LoadStatus problem={problem} />
      {views.length === 0 ? (
        <EmptyState command={'stet views save "failing refunds" failing handler:refund'}>
          Filter the <a href={linkTo(["invocations"])}>runs</a> or write a{" "}
          <a href={linkTo(["sql"])}>query</a>, and choose <b>Save this view</b>. Or in a terminal:
        </EmptyState>
      ) : (
        <Table label="Views" rows={views} keyOf={(view) => view.name} columns={columns(refresh)} />
      )}
    </>
  );
}

function columns(refresh: () => void): readonly Column<SavedView>[] {
  return [
    [
      "View",
      ({ name, link, description }) => (
        <>
          <a class="users" href={linkTo([]) + link}>
            <b>{oneLine(name)}</b>
          </a>{" "}
          <span class="soft users">{oneLine(description)}</span>
        </>
      ),
      "grows",
    ],
    ["Shows", ({ link }) => <code class="users">{oneLine(contentOf(link))}</code>, "grows extra"],
    [
      "Saved",
      ({ at, by }) => (
        <>
          <Ago at={at} /> {by !== null && `by ${oneLine(by, 60)}`}
        </>
      ),
      "extra soft",
    ],
    [
      "",
      ({ name }) => (
        <span class="buttons">
          <CopySavedViewLink name={name} />
          <ActionButton
            name="Delete"
            warning="For everyone."
            run={() => deleteView(name).then(refresh)}
          />
        </span>
      ),
      "number",
    ],
  ];
}

/**
 * Returns the text that describes a saved view: the filter or SQL statement in its link, or else
 * the link itself.
 */
function contentOf(link: string): string {
  const query = new URLSearchParams(link.split("?")[1]);
  return query.get("show") ?? query.get("q") ?? `/${link}`;
}
