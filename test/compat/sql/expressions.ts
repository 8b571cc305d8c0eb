import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Answer } from "./answer.ts";

const FOLDER = import.meta.dirname;
const EXPRESSIONS = join(FOLDER, "expressions");
const DIFFERENCES = join(FOLDER, "differences.txt");
const TABLE_DIFFERENCES = join(FOLDER, "table-differences.txt");
/** What the original answered, one statement a line. */
export const RECORDED = join(FOLDER, "answers.jsonl");

/** A statement with what the original answered. */
export interface RecordedAnswer {
  readonly sql: string;
  readonly answer: Answer;
}

/** Expressions of all lists, each as a statement. */
export function readExpressions(): readonly string[] {
  const names = readdirSync(EXPRESSIONS).sort();
  return names.flatMap((name) => readStatements(join(EXPRESSIONS, name))).map(select);
}

/** Statements whose answer is not that of the original; the file says why. */
export function readDifferences(): readonly string[] {
  return readStatements(DIFFERENCES).map(select);
}

/** The same for statements on tables. */
export function readTableDifferences(): readonly string[] {
  return readStatements(TABLE_DIFFERENCES);
}

function readStatements(path: string): readonly string[] {
  const lines = readFileSync(path, "utf8").split("\n");
  return lines.filter((line) => line !== "" && !line.startsWith("# "));
}

function select(expression: string): string {
  return `SELECT ${expression}`;
}

/** Answers of the original to all expressions. */
export function readRecorded(): readonly RecordedAnswer[] {
  const lines = readFileSync(RECORDED, "utf8").trimEnd().split("\n");
  return lines.map((line) => JSON.parse(line) as RecordedAnswer);
}
