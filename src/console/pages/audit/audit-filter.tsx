import { useEffect, useRef } from "preact/hooks";
import { useShortcuts } from "../../frame/keys.ts";
import { updateUrlQuery } from "../../frame/router.ts";
import { formatTime } from "../../parts/time.tsx";

const HOUR_MS = 3_600_000;

/**
 * The selectable periods, in hours. The URL holds the absolute start time, so that a link keeps its
 * meaning.
 */
const PERIODS = [
  ["1", "last hour"],
  ["24", "last day"],
  ["168", "last week"],
  ["720", "last 30 days"],
] as const;
const RESULTS = ["done", "refused", "failed", "unknown"];

interface AuditFilterProps {
  readonly text: string;
  readonly result: string;
  readonly access: string;
  readonly period: string;
}

export function AuditFilter({ text, result, access, period }: AuditFilterProps) {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (field.current !== null && document.activeElement !== field.current) {
      field.current.value = text;
    }
  }, [text]);
  useShortcuts([{ key: "s", does: "write what to look for", run: () => field.current?.focus() }]);
  const since = Date.parse(period) ? [[period, `since ${formatTime(period)}`] as const] : [];
  return (
    <form
      class="audit-filter buttons"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        updateUrlQuery({ text: field.current?.value.trim(), at: undefined }, false);
        field.current?.blur();
      }}
    >
      <input
        aria-label="Show"
        ref={field}
        type="text"
        autocomplete="off"
        spellcheck={false}
        placeholder="A name, address, operation or invocation id"
      />
      <Choice
        label="Kind"
        value={access === "all" ? "" : access}
        all="changes and reads"
        choices={[
          ["change", "changes"],
          ["read-payloads", "reads of payloads"],
        ]}
        choose={(value) => updateUrlQuery({ access: value || "all", at: undefined }, false)}
      />
      <Choice
        label="Result"
        value={result}
        all="any result"
        choices={RESULTS.map((each) => [each, each])}
        choose={(value) => updateUrlQuery({ result: value, at: undefined }, false)}
      />
      <Choice
        label="Time"
        value={period}
        all="any time"
        choices={[...since, ...PERIODS]}
        choose={(hours) => {
          const at = hours && new Date(Date.now() - Number(hours) * HOUR_MS).toISOString();
          updateUrlQuery({ since: at, at: undefined }, false);
        }}
      />
    </form>
  );
}

interface ChoiceProps {
  readonly label: string;
  readonly value: string;
  readonly all: string;
  readonly choices: readonly (readonly [value: string, text: string])[];
  readonly choose: (value: string) => void;
}

function Choice({ label, value, all, choices, choose }: ChoiceProps) {
  return (
    <select
      aria-label={label}
      value={value}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      <option value="">{all}</option>
      {choices.map(([word, text]) => (
        <option key={word} value={word}>
          {text}
        </option>
      ))}
    </select>
  );
}
