/** Stores the SQL statements that were run in this browser, the newest first. */
import { signal } from "@preact/signals";

const NAME = "stet-sql-history";
const STATEMENTS_MAX = 50;
const CHARACTERS_MAX = 10_000;

export const statementHistory = signal(read());

export function addToSqlHistory(statement: string): void {
  if (statement.length > CHARACTERS_MAX) return;
  // Reread the storage, since another tab may have added statements.
  const earlier = [...read(), ...statementHistory.peek()];
  write([...new Set([statement, ...earlier])].slice(0, STATEMENTS_MAX));
}

export function clearSqlHistory(): void {
  write([]);
}

function read(): readonly string[] {
  try {
    const stored = JSON.parse(localStorage.getItem(NAME) ?? "[]") as unknown[];
    return stored.filter((each) => typeof each === "string");
  } catch {
    return [];
  }
}

function write(all: readonly string[]): void {
  statementHistory.value = all;
  try {
    localStorage.setItem(NAME, JSON.stringify(all));
  } catch {
    // Without local storage, the history lasts until the page is closed.
  }
}
