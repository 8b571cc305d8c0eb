import process from "node:process";
import {
  fitTable,
  NOTHING,
  needOf,
  pad,
  printRecords,
  shareWidth,
  widthOf,
  wrap,
} from "./fit-table.ts";
import { showForPeople } from "./terminal.ts";

/** A value of a cell; nothing is shown as a dash. */
export type Cell = string | number | boolean | undefined;

const GAP = "  ";
/** A wider cell sticks out, so that one large value does not pad all other rows. */
const ALIGNED_WIDTH_MAX = 200;
/** A longer cell sticks out without being measured, which takes seconds for megabytes. */
const MEASURED_LENGTH_MAX = 1_000;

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
  const texts = rows.map((row) => headers.map((_, column) => oneLine(textOf(row[column]))));
  const lines = [headers.map(oneLine), ...texts];
  const isRight = headers.map(
    (_, column) =>
      rows.some((row) => typeof row[column] === "number") &&
      rows.every((row) => row[column] === undefined || typeof row[column] === "number"),
  );
  if (Number.isFinite(widthMax)) return fitTable({ lines, isRight, gap: GAP }, widthMax);
  const widths = headers.map((_, column) =>
    // Not as parameters of one call: there may be a million.
    lines.reduce((most, line) => {
      const cell = line[column] ?? "";
      if (cell.length > MEASURED_LENGTH_MAX) return most;
      const width = widthOf(cell);
      return width > ALIGNED_WIDTH_MAX ? most : Math.max(most, width);
    }, 0),
  );
  const padded = (cell: string, at: number) =>
    cell.length > MEASURED_LENGTH_MAX ? cell : pad(cell, widths[at] ?? 0, isRight[at]);
  return lines.map((line) => line.map(padded).join(GAP).trimEnd()).join("\n");
}

function oneLine(text: string): string {
  if (!text.includes("\n")) return printable(text);
  const lines = text.split("\n").map((line) => line.trim());
  return printable(lines.filter((line) => line !== "").join(" "));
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
  return showForPeople(text).replaceAll("\t", " ");
}

function textOf(cell: Cell): string {
  if (cell === undefined || cell === "") return NOTHING;
  if (typeof cell === "boolean") return cell ? "yes" : "no";
  return String(cell);
}
