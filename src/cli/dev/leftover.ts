/** The service that an earlier `stet dev` had started, and could not end because it was killed. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { operatingSystem } from "#async/operating-system";

interface Note {
  readonly groupId: number;
  readonly identity: string;
  /** The process that started it; earlier versions noted none. */
  readonly owner?: { readonly id: number; readonly identity: string | undefined };
}

/** Notes the process group of a service that this process has started, for the next start. */
export function noteService(file: string, groupId: number): void {
  const identity = identityOf(groupId);
  if (identity === undefined) return;
  const owner = { id: process.pid, identity: identityOf(process.pid) };
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, JSON.stringify({ groupId, identity, owner } satisfies Note));
  } catch {
    // The folder may be read-only. Only a killed start leaves the service behind then.
  }
}

export function forgetService(file: string): void {
  try {
    rmSync(file, { force: true });
  } catch {
    // What it says is checked before it is believed.
  }
}

/** Ends the noted service if it is still there, and its owner is not. Returns whether it did. */
export function endLeftover(file: string): boolean {
  try {
    const { groupId, identity, owner } = JSON.parse(readFileSync(file, "utf8")) as Note;
    if (owner?.identity !== undefined && identityOf(owner.id) === owner.identity) return false;
    forgetService(file);
    // Another process may have the number by now.
    if (!(groupId > 1) || identityOf(groupId) !== identity) return false;
    return process.kill(-groupId, "SIGKILL");
  } catch {
    return false;
  }
}

/** When a process was started, and by which start of the machine; undefined if there is none. */
function identityOf(processId: number): string | undefined {
  const start = operatingSystem.startOf(processId);
  return start ? `${operatingSystem.bootId()} ${start}` : undefined;
}
