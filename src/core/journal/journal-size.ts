import { formatSize } from "#base/format-size";

/** Describes the size of a journal for people, such as `2,001 entries, 4.2 MB`. */
export function describeJournalSize(length: number, bytes: number | null | undefined): string {
  const entries = `${length.toLocaleString("en-US")} ${length === 1 ? "entry" : "entries"}`;
  return `${entries}, ${typeof bytes === "number" ? formatSize(bytes) : "size unknown"}`;
}
