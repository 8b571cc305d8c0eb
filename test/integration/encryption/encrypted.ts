/** What tests of encrypted nodes ask them, and look for on their disks. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { NodeProcess } from "#fixtures/node-process";

/** @throws Error with status and text of a refusal */
export async function sendAdmin<Answer>(
  { admin }: NodeProcess,
  path: string,
  body: unknown,
): Promise<Answer> {
  const response = await fetch(`${admin}${path}`, {
    method: "POST",
    headers: { "content-type": "application/json", accept: "application/json" },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
  return (text === "" ? undefined : JSON.parse(text)) as Answer;
}

export async function queryNode(
  node: NodeProcess,
  query: string,
): Promise<readonly Record<string, unknown>[]> {
  const { rows } = await sendAdmin<{ rows: Record<string, unknown>[] }>(node, "/query", { query });
  return rows;
}

export async function callNode(
  { ingress }: NodeProcess,
  path: string,
  body?: unknown,
  headers: Readonly<Record<string, string>> = {},
) {
  const response = await fetch(`${ingress}/${path}`, {
    method: "POST",
    headers: { ...(body === undefined ? {} : { "content-type": "application/json" }), ...headers },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, answer: text === "" ? undefined : JSON.parse(text) };
}

/** Files below a folder that have a text in their bytes. */
export function filesWith(folder: string, text: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .map((name) => join(folder, name))
    .filter((file) => contentsOf(file)?.includes(text) === true);
}

/** Undefined for what is no file, or no more: a running node removes files at any time. */
function contentsOf(file: string): Buffer | undefined {
  try {
    return statSync(file).isFile() ? readFileSync(file) : undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
