/** Fits tables into a terminal without losing anything: texts wrap, and ids stay whole. */

/** A text column is not made narrower than this. */
const TEXT_WIDTH_MIN = 24;
/** Longer words are broken; ids are shorter. */
const WORD_WIDTH_MAX = 44;
/** What an empty cell shows. */
export const NOTHING = "-";
const INDENT = "    ";
const PLAIN = /^[ -~]*$/;
/** Letters and punctuation of East Asia, and emoji. */
const WIDE = /[\p{sc=Han}\p{sc=Hang}\u3000-\u33ff\uff01-\uff60]|\p{Emoji_Presentation}|\ufe0f/u;
const INVISIBLE = /^[\p{M}\p{Cf}]+$/u;
/** Only these make one character of several code points. */
const JOINING = /[\p{M}\p{Cf}\p{Emoji_Modifier}\p{Regional_Indicator}\u1100-\u11ff]/u;
/** Segmenting takes more than linear time. */
const PIECE = /.{1,500}/gsu;

let segmenter: Intl.Segmenter | undefined;

/** What a reader sees as one character each. */
function charactersOf(text: string): readonly string[] {
  if (!JOINING.test(text)) return [...text];
  segmenter ??= new Intl.Segmenter();
  const pieces = text.match(PIECE) ?? [];
  return pieces.flatMap((piece) => [...(segmenter?.segment(piece) ?? [])].map((it) => it.segment));
}

/** Columns that a text takes in a terminal. */
export function widthOf(text: string): number {
  if (PLAIN.test(text)) return text.length;
  return charactersOf(text).reduce((sum, character) => sum + columnsOf(character), 0);
}

function columnsOf(character: string): number {
  if (INVISIBLE.test(character)) return 0;
  return WIDE.test(character) ? 2 : 1;
}

export function pad(text: string, width: number, isRight = false): string {
  const spaces = " ".repeat(Math.max(0, width - widthOf(text)));
  return isRight ? spaces + text : text + spaces;
}

/** Breaks a text at spaces, and words only if they are longer than a line. */
export function wrap(text: string, width: number): string[] {
  if (widthOf(text) <= width) return [text];
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    if (line !== "" && widthOf(`${line} ${word}`) <= width) {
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

/** How wide a column would like to be, and how narrow it may get. */
export interface Need {
  readonly most: number;
  readonly least: number;
}

export function needOf(texts: readonly string[]): Need {
  const widest = (all: readonly string[]) =>
    all.reduce((most, it) => Math.max(most, widthOf(it)), 0);
  const most = widest(texts);
  const word = Math.min(WORD_WIDTH_MAX, widest(texts.flatMap((text) => text.split(" "))));
  return { most, least: Math.min(most, Math.max(word, TEXT_WIDTH_MIN)) };
}

/** Narrows the widest columns until all fit; undefined if they cannot. */
export function shareWidth(needs: readonly Need[], room: number): number[] | undefined {
  for (let cap = room; cap >= 0; cap--) {
    const widths = needs.map(({ most, least }) => Math.max(least, Math.min(most, cap)));
    if (widths.reduce((sum, width) => sum + width, 0) <= room) return widths;
  }
  return undefined;
}

interface Table {
  /** The headers, and then the rows. */
  readonly lines: readonly (readonly string[])[];
  readonly isRight: readonly boolean[];
  readonly gap: string;
}

/** A table that is too wide does without the columns in which no row has anything. */
export function fitTable(table: Table, width: number): string {
  const { lines, gap } = table;
  const [, ...rows] = lines;
  const whole = needsOf(table).reduce((sum, { most }) => sum + most + gap.length, -gap.length);
  const isUsed = table.isRight.map((_, at) => at === 0 || rows.some((row) => row[at] !== NOTHING));
  if (whole <= width || rows.length === 0) return fitColumns(table, width);
  const used = <T>(cells: readonly T[]) => cells.filter((_, at) => isUsed[at]);
  return fitColumns({ lines: lines.map(used), isRight: used(table.isRight), gap }, width);
}

function needsOf({ lines, isRight }: Table): readonly Need[] {
  return isRight.map((_, column) => needOf(lines.map((line) => line[column] ?? "")));
}

/** Columns that find no room go to a second line of each row; if that is too little, all do. */
function fitColumns(table: Table, width: number): string {
  const { lines, isRight, gap } = table;
  const needs = needsOf(table);
  const band = (from: number, to: number, indent: string) => {
    const room = width - indent.length - gap.length * (to - from - 1);
    const widths = shareWidth(needs.slice(from, to), room);
    return widths && { from, widths, indent };
  };
  for (let cut = needs.length; cut > 0; cut--) {
    const second = cut < needs.length ? [band(cut, needs.length, INDENT)] : [];
    const tried = [band(0, cut, ""), ...second];
    const bands = tried.filter((each) => each !== undefined);
    if (bands.length < tried.length) continue;
    const drawn = lines.flatMap((line) =>
      bands.flatMap(({ from, widths, indent }) => {
        if (from > 0 && line.slice(from).every((cell) => cell === NOTHING)) return [];
        const cells = widths.map((each, at) => wrap(line[from + at] ?? "", each));
        const padded = (row: number) =>
          widths.map((each, at) => pad(cells[at]?.[row] ?? "", each, isRight[from + at]));
        const height = Math.max(...cells.map(({ length }) => length));
        return Array.from({ length: height }, (_, row) => indent + padded(row).join(gap).trimEnd());
      }),
    );
    return drawn.join("\n");
  }
  return printRecords(lines, width);
}

/** Each row as a paragraph, with a line for each column. */
export function printRecords([headers = [], ...rows]: Table["lines"], width: number): string {
  const left = Math.min(Math.floor(width / 2), needOf(headers).most) + 2;
  const field = (header: string, text: string) => {
    const lines = text.split("\n").flatMap((line) => wrap(line, Math.max(1, width - left)));
    const own = widthOf(header) + 2 > left ? [header] : [];
    const first = own.length > 0 ? "" : header;
    return [...own, ...lines.map((line, at) => pad(at === 0 ? first : "", left) + line)];
  };
  if (rows.length === 0) return wrap(headers.join(" "), width).join("\n");
  const record = (row: readonly string[]) => headers.flatMap((it, at) => field(it, row[at] ?? ""));
  return rows.map((row) => record(row).join("\n")).join("\n\n");
}
