import process from "node:process";
import { fitTable, needOf, pad, printRecords, shareWidth, wrap } from "./fit-table.ts";
import { showControls } from "./terminal.ts";

/** A value of a cell; nothing is shown as a dash. */
export type Cell = string | number | boolean | undefined;

const GAP = "  ";

/** Files and programs get a line for each row, however long. */
function terminalWidth(): number {
  return (process.stdout.isTTY && process.stdout.columns) || Number.POSITIVE_INFINITY;
}

/** A table for people: columns as wide as they need to be, numbers to the right. */
export function renderTable(
  headers: readonly string[],
  rows: readonly (readonly Cell[])[],
  widthMax = terminalWidth(),
): string {
  // A row is a line, whatever users have written.
  const texts = rows.map((row) =>
    headers.map((_, column) => textOf(row[column]).replace(/\s*\n\s*/g, " ")),
  );
  const columns = headers.map((header, column) => ({
    // Not as parameters of one call: there may be a million.
    width: texts.reduce(
      (width, row) => Math.max(width, (row[column] as string).length),
      header.length,
    ),
    isNumeric:
      rows.some((row) => typeof row[column] === "number") &&
      rows.every((row) => row[column] === undefined || typeof row[column] === "number"),
  }));
  if (Number.isFinite(widthMax)) {
    const lines = [headers, ...texts].map((row) => row.map(printable));
    return fitTable({ lines, isRight: columns.map((it) => it.isNumeric), gap: GAP }, widthMax);
  }
  const line = (cells: readonly string[]) =>
    cells
      .map((cell, column) => {
        const { width, isNumeric } = columns[column] as (typeof columns)[number];
        return isNumeric ? cell.padStart(width) : cell.padEnd(width);
      })
      .join(GAP)
      .trimEnd();
  return [line(headers), ...texts.map(line)].join("\n");
}

/** The same with lines around the cells, which may have several lines of text. */
export function renderBorderedTable(
  headers: readonly string[],
  rows: readonly (readonly Cell[])[],
  widthMax = terminalWidth(),
): string {
  const isFitted = Number.isFinite(widthMax);
  const texts = [headers, ...rows].map((row) =>
    headers.map((_, column) => (isFitted ? printable(textOf(row[column])) : textOf(row[column]))),
  );
  const needs = headers.map((_, at) => needOf(texts.flatMap((row) => row[at]?.split("\n") ?? [])));
  const room = widthMax - 3 * headers.length - 1;
  const widths = isFitted ? shareWidth(needs, room) : needs.map(({ most }) => most);
  if (widths === undefined) return printRecords(texts, widthMax);
  const lines = texts.map((row) =>
    row.map((text, at) => text.split("\n").flatMap((line) => wrap(line, widths[at] ?? 0))),
  );
  const rule = (left: string, middle: string, right: string) =>
    `${left}${widths.map((width) => "─".repeat(width + 2)).join(middle)}${right}`;
  const drawn = lines.map((row) => {
    const height = Math.max(...row.map((cell) => cell.length));
    const cellAt = (column: number, at: number) => row[column]?.[at] ?? "";
    return Array.from({ length: height }, (_, at) => {
      const cells = widths.map((width, column) => pad(cellAt(column, at), width));
      return `│ ${cells.join(" │ ")} │`;
    }).join("\n");
  });
  const between = `\n${rule("├", "┼", "┤")}\n`;
  return `${rule("┌", "┬", "┐")}\n${drawn.join(between)}\n${rule("└", "┴", "┘")}`;
}

/** As the terminal shows it, which decides its width. */
function printable(text: string): string {
  return showControls(text).replaceAll("\t", " ");
}

function textOf(cell: Cell): string {
  if (cell === undefined || cell === "") return "-";
  if (typeof cell === "boolean") return cell ? "yes" : "no";
  return String(cell);
}
