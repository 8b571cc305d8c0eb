// Markdown that reads well as it is, too: short lines, and tables with even columns.

const COLUMNS = 100;

/** Breaks a text into lines. */
export function wrap(text: string, indent = ""): string {
  const lines: string[] = [];
  let line = "";
  for (const word of text.split(" ")) {
    const longer = line === "" ? word : `${line} ${word}`;
    if (line !== "" && indent.length + longer.length > COLUMNS) {
      lines.push(line);
      line = word;
    } else {
      line = longer;
    }
  }
  return [...lines, line].join(`\n${indent}`);
}

/** Words that are no sentence yet, as one. */
export function sentence(words: string): string {
  return /[.!?]$/.test(words) ? words : `${words}.`;
}

export function capitalized(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`;
}

/** A table whose columns are even; the last one ends where its texts do. */
export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const cells = [titles, ...rows].map((row) => row.map((cell) => cell.replaceAll("|", "\\|")));
  const widths = titles.map((_title, index) =>
    Math.max(...cells.map((row) => row[index]?.length ?? 0)),
  );
  const print = (row: readonly string[]): string => {
    const last = row.length - 1;
    const padded = row.map((cell, index) =>
      index === last ? cell : cell.padEnd(widths[index] ?? 0),
    );
    return `| ${padded.join(" | ")} |`;
  };
  const [head = [], ...body] = cells;
  const line = widths.map((width, index) => "-".repeat(index === widths.length - 1 ? 3 : width));
  return [print(head), print(line), ...body.map(print)].join("\n");
}
