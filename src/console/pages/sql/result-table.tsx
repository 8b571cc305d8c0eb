import { useSignal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import type { SqlRow } from "../../api/client.ts";
import { linkTo } from "../../frame/router.ts";
import { escapeInvisible, oneLine } from "../../model/format.ts";
import { VirtualRows } from "../../parts/rows.tsx";
import { columnNamesOf, sqlValueToText } from "./to-csv.ts";

const CHARACTER_PIXELS = 7.6;
const SAMPLE = 200;
const CHARACTERS_MAX = 60;

/** Shows the result rows of a SQL statement. Ids of runs become links. */
export function ResultTable({ rows }: { readonly rows: readonly SqlRow[] }) {
  const chosen = useSignal(-1);
  const columns = useMemo(() => columnNamesOf(rows).map((name) => columnOf(name, rows)), [rows]);
  if (rows.length === 0) return <p class="sheet empty">No row matches.</p>;
  const widths = columns.map(({ width }) => `${width}px`).join(" ");
  const width = columns.reduce((sum, column) => sum + column.width, 0);
  const grid = { gridTemplateColumns: widths, display: "grid", width: `${width}px` };
  return (
    <VirtualRows
      label="Answer"
      class="answer"
      width={width}
      rows={rows}
      height={26}
      chosen={chosen.value}
      choose={(_, index) => {
        chosen.value = index;
      }}
      head={
        <div class="cells" style={grid}>
          {columns.map(({ name, isNumber }) => (
            <span key={name} class={isNumber ? "number" : ""}>
              {escapeInvisible(name)}
            </span>
          ))}
        </div>
      }
      row={(row) => (
        <div class="cells" style={grid}>
          {columns.map(({ name, isNumber }) => (
            <span key={name} class={`mono users ${isNumber ? "number" : ""}`}>
              <Cell value={row[name]} />
            </span>
          ))}
        </div>
      )}
    />
  );
}

function columnOf(name: string, rows: readonly SqlRow[]) {
  const sample = rows.slice(0, SAMPLE).map((row) => row[name]);
  const longest = sample.reduce<number>(
    (most, value) => Math.max(most, sqlValueToText(value).length),
    name.length,
  );
  const width = 24 + Math.round(Math.min(CHARACTERS_MAX, longest) * CHARACTER_PIXELS);
  return { name, width, isNumber: sample.every((value) => typeof (value ?? 0) === "number") };
}

function Cell({ value }: { readonly value: unknown }) {
  const text = sqlValueToText(value);
  if (/^inv_1\w{20,}$/.test(text)) return <a href={linkTo(["invocations", text])}>{text}</a>;
  return (
    <span title={text.length > CHARACTERS_MAX ? escapeInvisible(text.slice(0, 2_000)) : undefined}>
      {oneLine(text)}
    </span>
  );
}
