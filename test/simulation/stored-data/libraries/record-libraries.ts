/** Makes a data directory with a call of each chapter in flight, for both libraries. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { packDirectory } from "../packed-directory.ts";
import { ServerProcess } from "../server-process.ts";
import { type Language, type ServedChapters, serveChapters } from "./serve-chapters.ts";

/** What a test needs to know of the recorded calls. */
export interface LibraryFacts {
  readonly recordedAtMs: number;
  readonly languages: Readonly<Record<Language, RecordedCalls>>;
}

interface RecordedCalls {
  readonly deploymentId: string;
  /** The calls by their chapters. Each ends when its awakeable is resolved. */
  readonly calls: Readonly<Record<string, { readonly id: string; readonly awakeable: string }>>;
  /** The path of the link for which the chapter `in-approval` waits. */
  readonly openLink: string;
}

export async function recordLibraries(): Promise<{
  readonly packed: Uint8Array;
  readonly facts: LibraryFacts;
}> {
  const directory = mkdtempSync(join(tmpdir(), "stet-record-"));
  using typescript = await serveChapters("TypeScript", "then");
  using python = await serveChapters("Python", "then");
  const flags = ["--default-num-partitions", "2"];
  const server = await ServerProcess.start(directory, { flags, keepsStreams: true });
  try {
    const languages = {
      TypeScript: await live(server, "TypeScript", typescript),
      Python: await live(server, "Python", python),
    };
    await server.kill();
    return { packed: packDirectory(directory), facts: { recordedAtMs: Date.now(), languages } };
  } finally {
    await server.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function live(
  server: ServerProcess,
  language: Language,
  { url, mailbox }: ServedChapters,
): Promise<RecordedCalls> {
  const registration = { uri: url, apply_rules: true };
  const registered = (await server.manage("POST", "deployments", registration)) as { id: string };
  const receive = (name: string) => readWhenWritten(join(mailbox, name));
  const linkOf = async (name: string) => new URL(await receive(name)).pathname.slice(1);
  const calls: Record<string, { id: string; awakeable: string }> = {};
  const play = async (chapter: string) => {
    const path = `restate/scope/${language}-${chapter}/send/${language}/${chapter}/play`;
    const id = await server.send(path);
    calls[chapter] = { id, awakeable: await receive(`${chapter}.awakeable`) };
    return id;
  };
  const whenJournaled = (chapter: string, type: string, count: number) => {
    const where = `id = '${calls[chapter]?.id}' AND entry_type = '${type}'`;
    const sql = `SELECT count(*) >= ${count} AS answer FROM sys_journal WHERE ${where}`;
    return server.whenAnswer(sql, true);
  };

  const ending = [
    "steps",
    "parallel",
    "retries",
    "streams",
    "list",
    "links",
    "cancelled",
    "fan-out",
  ];
  for (const chapter of [...ending, "in-retry", "in-approval", "in-step"]) await play(chapter);
  await server.call(await linkOf("links.approval"));
  await server.call(await linkOf("links.callback"), "paid");
  await server.call(await linkOf("in-approval.answered"));
  await receive("cancelled.step");
  await server.manage("PATCH", `invocations/${calls["cancelled"]?.id}/cancel`);
  await receive("in-step.step");
  await play("at-permit");
  await play("in-fan-out");
  await receive("in-fan-out.2");
  await receive("in-fan-out.3");
  for (const chapter of ending) await receive(`${chapter}.end`);
  await whenJournaled("in-retry", "Command: Sleep", 1);
  await whenJournaled("in-step", "Notification: Run", 1);
  await whenJournaled("at-permit", "Command: Call", 1);
  return { deploymentId: registered.id, calls, openLink: await linkOf("in-approval.open") };
}

/** Resolves with the line that a handler writes into a file. */
async function readWhenWritten(file: string): Promise<string> {
  for (let tries = 0; tries < 500; tries++) {
    const text = existsSync(file) ? readFileSync(file, "utf8") : "";
    if (text.endsWith("\n")) return text.trimEnd();
    await sleep(100);
  }
  throw new Error(`No handler has written ${file}`);
}
