import { signal, useSignal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { request } from "../api/client.ts";
import { listViews } from "../api/views.ts";
import type { Page } from "./bar.tsx";
import { shortcutsAreShown } from "./key-list.tsx";
import { linkTo, navigate } from "./router.ts";
import { cycleTheme, theme, timeZoneChoice } from "./theme.ts";

export const commandPaletteIsOpen = signal(false);

interface Finding {
  readonly title: string;
  readonly kind: string;
  readonly run: () => void;
}

const FINDINGS_MAX = 12;
const NAMES_TIMEOUT_MS = 1_000;

/** The command palette: one search field for ids, keys, services, pages and actions. */
export function CommandPalette({ pages }: { readonly pages: readonly Page[] }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const text = useSignal("");
  const chosen = useSignal(0);
  const services = useSignal<readonly string[]>([]);
  const views = useSignal<readonly string[]>([]);
  const loading = useRef<Promise<unknown>>(Promise.resolve());
  const isOpen = commandPaletteIsOpen.value;
  useLayoutEffect(() => {
    if (!isOpen) return dialog.current?.close();
    text.value = "";
    chosen.value = 0;
    dialog.current?.showModal();
    // Ignore failures to load the names of services and saved views: the search still finds
    // everything else.
    loading.current = Promise.allSettled([
      serviceNames().then((names) => (services.value = names)),
      listViews().then((all) => (views.value = all.map(({ name }) => name))),
    ]);
  }, [isOpen]);
  const findNow = () =>
    find(text.value.trim(), pages, services.value, views.value).slice(0, FINDINGS_MAX);
  const found = findNow();
  const open = (finding: Finding | undefined): void => {
    if (finding === undefined) return;
    commandPaletteIsOpen.value = false;
    // Closing returns the focus to the element that opened the dialog. Blur it, or the next Enter
    // would activate it.
    dialog.current?.close();
    (document.activeElement as HTMLElement | null)?.blur();
    finding.run();
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step !== undefined) {
      event.preventDefault();
      chosen.value = (chosen.value + step + found.length) % Math.max(1, found.length);
    } else if (event.key === "Enter") {
      event.preventDefault();
      // A fast typist may press Enter before the service names have loaded. Wait briefly: without
      // them, `Service/key` is searched as plain text.
      const timeout = new Promise((resolve) => setTimeout(resolve, NAMES_TIMEOUT_MS));
      void Promise.race([loading.current, timeout]).then(() => open(findNow()[chosen.value]));
    }
  };
  return (
    <dialog
      ref={dialog}
      class="finder"
      aria-label="Find"
      onClose={() => {
        commandPaletteIsOpen.value = false;
      }}
      onClick={(event) => {
        if (event.target === dialog.current) commandPaletteIsOpen.value = false;
      }}
    >
      <input
        type="text"
        role="combobox"
        aria-expanded="true"
        aria-controls="findings"
        aria-activedescendant={`finding-${chosen.value}`}
        aria-label="Id, key, service, page or action"
        placeholder="Id, key, service, page or action"
        autocomplete="off"
        spellcheck={false}
        value={text}
        onInput={(event) => {
          text.value = event.currentTarget.value;
          chosen.value = 0;
        }}
        onKeyDown={onKeyDown}
      />
      <div id="findings" role="listbox" aria-label="Found">
        {found.map((finding, index) => (
          <button
            type="button"
            key={`${finding.kind} ${finding.title}`}
            id={`finding-${index}`}
            role="option"
            tabIndex={-1}
            aria-selected={index === chosen.value}
            onClick={() => open(finding)}
          >
            <span class="users">{finding.title}</span>
            <span class="soft small">{finding.kind}</span>
          </button>
        ))}
      </div>
    </dialog>
  );
}

async function serviceNames(): Promise<readonly string[]> {
  type Services = { readonly services: readonly { readonly name: string }[] };
  return (await request<Services>(["services"])).services.map(({ name }) => name);
}

/** Returns the results for a search text, the most exact match first. */
function find(
  text: string,
  pages: readonly Page[],
  services: readonly string[],
  views: readonly string[],
): Finding[] {
  const opens = (title: string, kind: string, href: string): Finding => ({
    title,
    kind,
    run: () => navigate(href),
  });
  const exact: Finding[] = [];
  if (/^inv_1\w+$/.test(text)) exact.push(opens(text, "run", linkTo(["invocations", text])));
  if (/^dp_1\w+$/.test(text)) exact.push(opens(text, "deployment", linkTo(["deployments", text])));
  const [service = "", ...rest] = text.split("/");
  if (rest.length > 0 && services.includes(service)) {
    const key = rest.join("/");
    if (key !== "") exact.push(opens(text, "object", linkTo(["objects", service, key])));
  }
  const named: Finding[] = [
    ...services.map((name) => opens(name, "service", linkTo(["services", name]))),
    ...views.map((name) => opens(name, "saved view", linkTo(["views", name]))),
    ...pages.map(({ name, title }) => opens(title, "page", linkTo(name === "" ? [] : [name]))),
    { title: `Colours: ${theme.value}`, kind: "change", run: cycleTheme },
    {
      title: `Times: ${timeZoneChoice.value === "utc" ? "UTC" : "of this place"}`,
      kind: "change",
      run: () => {
        timeZoneChoice.value = timeZoneChoice.value === "utc" ? "local" : "utc";
      },
    },
    {
      title: "Keys",
      kind: "help",
      run: () => {
        shortcutsAreShown.value = true;
      },
    },
  ];
  const wanted = text.toLowerCase();
  const matching = named.filter(({ title }) => title.toLowerCase().includes(wanted));
  const anywhere = opens(`“${text}” in runs`, "search", linkTo(["invocations"], { show: text }));
  // Any word may be a scope, so a tenant comes first only for `@acme` or `scope:acme`.
  const [, mark, scope] = /^(@|scope:)?([\w.-]{1,36})$/.exec(text) ?? [];
  const tenant = scope === undefined ? [] : [opens(scope, "tenant", linkTo(["tenants", scope]))];
  if (text === "") return named.slice(-pages.length - 3);
  return mark ? [...tenant, anywhere] : [...exact, ...matching, anywhere, ...tenant];
}
