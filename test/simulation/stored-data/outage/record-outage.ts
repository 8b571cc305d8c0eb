/**
 * Records a node in the middle of an outage, with default retries: calls wait for a worker that is
 * down, and one keeps losing its worker. Some calls have ended before their timers. Large values
 * lie compressed in the store, in the log and in a backup.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { packDirectory } from "../packed-directory.ts";
import { ServerProcess } from "../server-process.ts";
import { documentOf, serveWorker, type WorkerName } from "./services.ts";

export interface RecordedOutage {
  readonly recordedAtMs: number;
  readonly deployments: Readonly<Record<WorkerName, string>>;
  readonly mails: readonly string[];
  readonly suspect: string;
  /** This call still needs its timer. */
  readonly sleeper: string;
  /** This call has a compressed input and result. */
  readonly writer: string;
}

/** A partition skips attempts from 100 waiting calls on. */
const MAILS = 150;

/** The packed directory has the folders `data` and `backups`. */
export async function recordOutage() {
  const directory = mkdtempSync(join(tmpdir(), "stet-record-"));
  const start = () =>
    ServerProcess.start(join(directory, "data"), {
      flags: ["--default-num-partitions", "1"],
      settings: { BACKUP__DESTINATION: pathToFileURL(join(directory, "backups")).href },
      keepsStreams: true,
    });
  using mail = await serveWorker("Mail", "then");
  using thumbnail = await serveWorker("Thumbnail", "then");
  using desk = await serveWorker("Desk", "then");
  let server = await start();
  try {
    const deployments = {
      Mail: await server.register(mail.url),
      Thumbnail: await server.register(thumbnail.url),
      Desk: await server.register(desk.url),
    };
    mail.stop();
    const calls = await live(server);
    await server.stet("backup", "create");
    // The stop writes the store, so that only the next document depends on the log.
    await server.stop();
    server = await start();
    await server.call("Desk/logged/write", documentOf("Logged"));
    await server.kill();
    const facts: RecordedOutage = { recordedAtMs: Date.now(), deployments, ...calls };
    return { packed: packDirectory(directory), facts };
  } finally {
    await server.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function live(server: ServerProcess) {
  const numbers = Array.from({ length: MAILS }, (_, number) => number);
  const mails = await Promise.all(numbers.map((n) => server.send("Mail/deliver/send", n)));
  const writer = await server.send("Desk/stored/write/send", documentOf("Stored"));
  const sleeper = await server.send("Desk/sleeper/sleep/send");
  const cancelled = await server.send("Desk/cancelled/sleep/send");
  const sleeps = "SELECT count(*) AS answer FROM sys_journal WHERE entry_type = 'Command: Sleep'";
  await server.whenAnswer(sleeps, 2);
  await server.manage("PATCH", `invocations/${cancelled}/cancel`);
  await server.call("Desk/kept/hurry");
  const purged = await server.send("Desk/purged/hurry/send");
  for (const id of [writer, cancelled, purged]) await server.whenStatus(id, "completed");
  await server.manage("PATCH", `invocations/${purged}/purge`);
  const suspect = await server.send("Thumbnail/render/send");
  const attempts = `SELECT retry_count > 2 AS answer FROM sys_invocation WHERE id = '${suspect}'`;
  await server.whenAnswer(attempts, true);
  await server.whenStatus(suspect, "backing-off");
  return { mails, suspect, sleeper, writer };
}
