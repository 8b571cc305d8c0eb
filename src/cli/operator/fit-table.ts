/** Fits tables into a terminal without losing anything: texts wrap, and ids stay whole. */

/** A text column is not made narrower than this. */
const TEXT_WIDTH_MIN = 24;
/** Words longer than this may be split. Ids are shorter, so they stay whole. */
const WORD_WIDTH_MAX = 44;
/** The placeholder that a table shows in an empty cell. */
export const EMPTY_CELL = "-";
const INDENT = "    ";
const PLAIN = /^[ -~]*$/;
/** Characters that take two columns: East Asian letters and punctuation, and emoji. */
const WIDE = /[\p{sc=Han}\p{sc=Hang}\u3000-\u33ff\uff01-\uff60]|\p{Emoji_Presentation}|\ufe0f/u;
const INVISIBLE = /^[\p{M}\p{Cf}]+$/u;
/**
 * Code points that can combine with others into one character. Text without them needs no
 * segmenting.
 */
const JOINING = /[\p{M}\p{Cf}\p{Emoji_Modifier}\p{Regional_Indicator}\u1100-\u11ff]/u;
/**
 * Matches pieces of up to 500 characters, because `Intl.Segmenter` takes more than linear time on
 * long texts.
 */
const PIECE = /.{1,500}/gsu;

let segmenter: Intl.Segmenter | undefined;

/** Splits a text into graphemes, the units that a reader sees as one character. */
function charactersOf(text: string): readonly string[] {
  if (!JOINING.test(text)) return [...text];
  segmenter ??= new Intl.Segmenter();
  const pieces = text.match(PIECE) ?? [];
  return pieces.flatMap((piece) => [...(segmenter?.segment(piece) ?? [])].map((it) => it.segment));
}

/** Returns the number of terminal columns that a text occupies. */
export function displayWidthOf(text: string): number {
  if (PLAIN.test(text)) return text.length;
  return charactersOf(text).reduce((sum, character) => sum + columnsOf(character), 0);
}

function columnsOf(character: string): number {
  if (INVISIBLE.test(character)) return 0;
  return WIDE.test(character) ? 2 : 1;
}

export function padToWidth(text: string, width: number, isRight = false): string {
  const spaces = " ".repeat(Math.max(0, width - displayWidthOf(text)));
  return isRight ? spaces + text : text + spaces;
}

/** Wraps a text at spaces. A word is split only if it is longer than a line. */
export function wrapText(text: string, width: number): string[] {
  if (displayWidthOf(text) <= width) return [text];
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    if (line !== "" && displayWidthOf(`${line} ${word}`) <= width) {
      line += ` ${word}`;
      continue;
    }
    if (line !== "") lines.push(line);
    line = "";
    let taken = 0;
    for (const character of charactersOf(word)) {
      taken += columnsOf(character);
      if (taken > width && line !== "") {
        lines.push(line);
        [line, taken] = ["", columnsOf(character)];
      }
      line += character;
    }
  }
  return [...lines, line];
}

/** The preferred width (`most`) and the minimum width (`least`) of a column. */
export interface WidthRange {
  readonly most: number;
  readonly least: number;
}

export function widthRangeOf(texts: readonly string[]): WidthRange {
  const widest = (all: readonly string[]) =>
    all.reduce((most, it) => Math.max(most, displayWidthOf(it)), 0);
  const most = widest(texts);
  const word = Math.min(WORD_WIDTH_MAX, widest(texts.flatMap((text) => text.split(" "))));
  return { most, least: Math.min(most, Math.max(word, TEXT_WIDTH_MIN)) };
}

/**
 * Narrows the widest columns until all fit, and returns their widths. Returns undefined if they
 * cannot fit.
 */
export function allocateColumnWidths(
  needs: readonly WidthRange[],
  availableWidth: number,
): number[] | undefined {
  for (let cap = availableWidth; cap >= 0; cap--) {
    const widths = needs.map(({ most, least }) => Math.max(least, Math.min(most, cap)));
    if (widths.reduce((sum, width) => sum + width, 0) <= availableWidth) return widths;
  }
  return undefined;
}

interface Table {
  /** The headers, and then the rows. */
  readonly lines: readonly (readonly string[])[];
  readonly isRight: readonly boolean[];
  readonly gap: string;
}

/**
 * Renders a table within `width` columns. If it is too wide, columns that are empty in every row
 * are dropped first.
 */
export function fitTable(table: Table, width: number): string {
  const { lines, gap } = table;
  const [, ...rows] = lines;
  const whole = widthRangesOf(table).reduce(
    (sum, { most }) => sum + most + gap.length,
    -gap.length,
  );
  const isUsed = table.isRight.map(
    (_, at) => at === 0 || rows.some((row) => row[at] !== EMPTY_CELL),
  );
  if (whole <= width || rows.length === 0) return fitColumns(table, width);
  const used = <T>(cells: readonly T[]) => cells.filter((_, at) => isUsed[at]);
  return fitColumns({ lines: lines.map(used), isRight: used(table.isRight), gap }, width);
}

function widthRangesOf({ lines, isRight }: Table): readonly WidthRange[] {
  return isRight.map((_, column) => widthRangeOf(lines.map((line) => line[column] ?? "")));
}

/**
 * Moves columns that do not fit to a second line of each row. If two lines are not enough, each
 * column gets its own line.
 */
function fitColumns(table: Table, width: number): string {
  const { lines, isRight, gap } = table;
  const needs = widthRangesOf(table);
  const band = (from: number, to: number, indent: string) => {
    const availableWidth = width - indent.length - gap.length * (to - from - 1);
    const widths = allocateColumnWidths(needs.slice(from, to), availableWidth);
    return widths && { from, widths, indent };
  };
  for (let cut = needs.length; cut > 0; cut--) {
    const second = cut < needs.length ? [band(cut, needs.length, INDENT)] : [];
    const tried = [band(0, cut, ""), ...second];
    const bands = tried.filter((each) => each !== undefined);
    if (bands.length < tried.length) continue;
    const drawn = lines.flatMap((line) =>
      bands.flatMap(({ from, widths, indent }) => {
        if (from > 0 && line.slice(from).every((cell) => cell === EMPTY_CELL)) return [];
        const cells = widths.map((each, at) => wrapText(line[from + at] ?? "", each));
        const padded = (row: number) =>
          widths.map((each, at) => padToWidth(cells[at]?.[row] ?? "", each, isRight[from + at]));
        const height = Math.max(...cells.map(({ length }) => length));
        return Array.from({ length: height }, (_, row) => indent + padded(row).join(gap).trimEnd());
      }),
    );
    return drawn.join("\n");
  }
  return renderRowsVertically(lines, width);
}

/** Renders each row as a paragraph, with one line per column. */
export function renderRowsVertically(
  [headers = [], ...rows]: Table["lines"],
  width: number,
): string {
  const left = Math.min(Math.floor(width / 2), widthRangeOf(headers).most) + 2;
  const field = (header: string, text: string) => {
    const lines = text.split("\n").flatMap((line) => wrapText(line, Math.max(1, width - left)));
    const own = displayWidthOf(header) + 2 > left ? [header] : [];
    const first = own.length > 0 ? "" : header;
    return [...own, ...lines.map((line, at) => padToWidth(at === 0 ? first : "", left) + line)];
  };
  if (rows.length === 0) return wrapText(headers.join(" "), width).join("\n");
  const record = (row: readonly string[]) => headers.flatMap((it, at) => field(it, row[at] ?? ""));
  return rows.map((row) => record(row).join("\n")).join("\n\n");
}
