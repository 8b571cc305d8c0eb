import { useSignal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { useShortcuts } from "../../frame/keys.ts";
import { updateUrlQuery } from "../../frame/router.ts";
import { oneLine } from "../../model/format.ts";
import {
  normalizeFilter,
  type RunFilterWord,
  restoreRelativeTimes,
} from "../../model/list-words.ts";
import { formatTime } from "../../parts/time.tsx";
import { FilterSuggestions } from "./word-help.tsx";

/** Navigates to the list of runs that match these filter words. */
export function applyRunFilter(words: string): void {
  updateUrlQuery({ show: normalizeFilter(words, Date.now()), at: undefined }, false);
}

interface FilterFieldProps {
  readonly words: readonly RunFilterWord[];
  /** Content shown at the right end of the field. */
  readonly children: ComponentChildren;
}

/** Shows the list's filter words as chips, with a text field for adding more. */
export function FilterField({ words, children }: FilterFieldProps) {
  const field = useRef<HTMLInputElement>(null);
  const typed = useSignal("");
  const isOpen = useSignal(false);
  /** The text of the chip that the user is editing in the field. */
  const edited = useSignal<string | undefined>(undefined);
  const kept = words.filter(({ text }) => text !== edited.value);
  const without = (word?: RunFilterWord) =>
    kept.flatMap((each) => (each === word ? [] : each.text)).join(" ");
  const write = (text: string, chip?: string): void => {
    typed.value = text;
    edited.value = chip;
    field.current?.focus();
  };
  const edit = (word: RunFilterWord | undefined) =>
    word && write(restoreRelativeTimes(word.text), word.text);
  const leave = (): void => {
    write("");
    field.current?.blur();
  };
  useShortcuts([
    { key: "s", does: "search, or add a filter word", run: () => field.current?.focus() },
  ]);
  return (
    <form
      class="sheet ask"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        applyRunFilter(`${without()} ${typed.value}`);
        leave();
      }}
    >
      {kept.map((word) => (
        <span class="word" key={word.text} data-state={word.term ? undefined : "failed"}>
          <button type="button" title={`Change ${word.text}`} onClick={() => edit(word)}>
            <Word {...word} />
          </button>
          <button
            type="button"
            aria-label={`Remove ${word.text}`}
            onClick={() => applyRunFilter(without(word))}
          >
            ×
          </button>
        </span>
      ))}
      <input
        id="words"
        ref={field}
        type="text"
        aria-label="Search runs"
        autocomplete="off"
        spellcheck={false}
        placeholder={
          kept.length > 0
            ? "and …"
            : "Search by order number, name, key or error, or filter: failing since:1h"
        }
        value={typed.value}
        onInput={(event) => {
          typed.value = event.currentTarget.value;
        }}
        onFocus={() => {
          isOpen.value = true;
        }}
        onBlur={() => {
          isOpen.value = false;
        }}
        onKeyDown={(event) => {
          if (event.key === "Escape") leave();
          if (event.key !== "Backspace" || typed.value !== "" || edited.value !== undefined) return;
          event.preventDefault();
          edit(kept.at(-1));
        }}
      />
      {children}
      {isOpen.value && (
        <FilterSuggestions
          typed={typed.value}
          onPick={(word) => write(typed.value.replace(/\S*$/, word), edited.value)}
        />
      )}
    </form>
  );
}

/** Renders a filter word, such as `since 15:07:36` or `not service Payments`. */
function Word({ text, term }: RunFilterWord) {
  const [, not, name, value = ""] = /^(-?)(?:((?:ended-)?[a-z]+):)?(.*)$/is.exec(text) ?? [];
  const time = term && "moment" in term && "time" in term.moment && term.moment.time;
  // Times without a zone are in UTC.
  const shown = time ? formatTime(time.replace(/(T.*\d)$/, "$1Z")) : oneLine(value, 60);
  return (
    <>
      {not && "not "}
      {name} <b class="users">{shown}</b>
    </>
  );
}
