import { useSignal } from "@preact/signals";
import type { RefObject } from "preact";
import {
  completeSql,
  type SqlColumnsByTable,
  type SqlCompletion,
} from "../../model/complete-sql.ts";
import { statementHistory } from "./history.ts";

interface StatementFieldProps {
  readonly field: RefObject<HTMLTextAreaElement | null>;
  readonly schema: SqlColumnsByTable;
  readonly run: (statement: string) => void;
}

/** Replaces the selection with `text`, in a way that Ctrl+Z can undo. */
export function insertText(field: HTMLTextAreaElement | null, text: string): void {
  field?.focus();
  document.execCommand("insertText", false, text);
}

/** The SQL editor, with name completion and a history of earlier statements. */
export function StatementField({ field, schema, run }: StatementFieldProps) {
  const offer = useSignal<SqlCompletion | undefined>(undefined);
  /**
   * The selected suggestion. It is -1 until the user presses an arrow key, and Enter still inserts
   * a new line until then.
   */
  const chosen = useSignal(-1);
  const close = (): void => {
    offer.value = undefined;
  };
  const complete = ({ value, selectionEnd }: HTMLTextAreaElement, isExplicit = false): void => {
    offer.value = completeSql(value, selectionEnd, schema, isExplicit);
    chosen.value = -1;
  };
  const replace = (from: number, to: number, text: string | undefined): void => {
    if (text === undefined) return;
    field.current?.setSelectionRange(from, to);
    insertText(field.current, text);
    close();
  };
  const { names = [], from = 0, to = 0 } = offer.value ?? {};
  const accept = (index = Math.max(0, chosen.value)) => replace(from, to, names[index]?.name);
  const actionOf = (event: KeyboardEvent, area: HTMLTextAreaElement) => {
    const { key, altKey, shiftKey } = event;
    const step = { ArrowUp: -1, ArrowDown: 1 }[key];
    if (event.ctrlKey || event.metaKey) {
      return { Enter: () => run(area.value), " ": () => complete(area, true) }[key];
    }
    if (step !== undefined && (altKey || area.value === "") && names.length === 0) {
      const earlier =
        statementHistory.value[statementHistory.value.indexOf(area.value.trim()) - step];
      return () => replace(0, area.value.length, earlier);
    }
    if (names.length === 0 || shiftKey) return undefined;
    if (step !== undefined) {
      return () =>
        (chosen.value = (Math.max(0, chosen.value) + step + names.length) % names.length);
    }
    return { Tab: accept, Escape: close, Enter: chosen.value < 0 ? undefined : accept }[key];
  };
  return (
    <div class="statement">
      <textarea
        ref={field}
        rows={5}
        wrap="off"
        spellcheck={false}
        autocapitalize="off"
        aria-label="Statement"
        aria-autocomplete="list"
        aria-activedescendant={offer.value && `name-${Math.max(0, chosen.value)}`}
        placeholder="SELECT …"
        onInput={({ currentTarget }) => complete(currentTarget)}
        onBlur={close}
        onClick={close}
        onKeyDown={(event) => {
          const action = actionOf(event, event.currentTarget);
          if (/^(?:Enter|Arrow(?:Left|Right)|Home|End)$/.test(event.key)) close();
          if (action !== undefined) event.preventDefault();
          action?.();
        }}
      />
      {offer.value !== undefined && field.current !== null && (
        <div class="sheet names" role="listbox" style={positionBelow(field.current, from)}>
          {names.map(({ name, kind }, index) => (
            <div
              key={name}
              id={`name-${index}`}
              role="option"
              tabIndex={-1}
              aria-selected={index === Math.max(0, chosen.value)}
              onMouseDown={(event) => {
                event.preventDefault();
                accept(index);
              }}
            >
              {name} <span class="soft">{kind}</span>
            </div>
          ))}
        </div>
      )}
    </div>
  );
}

/**
 * Returns the CSS position below a character. It can be computed from the text, because the font is
 * monospaced and lines do not wrap.
 */
function positionBelow({ value, scrollLeft, scrollTop }: HTMLTextAreaElement, at: number) {
  const lines = value.slice(0, at).split("\n");
  return {
    left: `clamp(0px, ${lines.at(-1)?.length}ch - ${scrollLeft}px, 100% - 340px)`,
    top: `calc(${lines.length}lh + ${14 - scrollTop}px)`,
  };
}
