/** Cleans up a service that was left running because an earlier `stet dev` was killed. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { operatingSystem } from "#async/operating-system";

interface Note {
  readonly groupId: number;
  readonly identity: string;
  /** The `stet dev` process that started the service. Earlier versions did not record it. */
  readonly owner?: { readonly id: number; readonly identity: string | undefined };
}

/**
 * Records the process group of a service that this process has started, so that the next start can
 * clean it up.
 */
export function recordServiceProcess(file: string, groupId: number): void {
  const identity = identityOf(groupId);
  if (identity === undefined) return;
  const owner = { id: process.pid, identity: identityOf(process.pid) };
  try {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, JSON.stringify({ groupId, identity, owner } satisfies Note));
  } catch {
    // Ignore the failure, as in a read-only folder. The file is needed only to clean up the service
    // after `stet dev` was killed.
  }
}

export function forgetServiceProcess(file: string): void {
  try {
    rmSync(file, { force: true });
  } catch {
    // A stale process file is harmless, since `killLeftoverService` verifies the identity of the
    // process.
  }
}

/**
 * Kills the service that an earlier `stet dev` recorded in `file`, unless that `stet dev` is still
 * running. Returns whether it killed the service.
 *
 * @param isPortTaken whether a process listens on the service's port
 */
export function killLeftoverService(file: string, isPortTaken: boolean): boolean {
  try {
    const { groupId, identity, owner } = JSON.parse(readFileSync(file, "utf8")) as Note;
    if (owner?.identity !== undefined && identityOf(owner.id) === owner.identity) return false;
    forgetServiceProcess(file);
    // Kill the process only if its identity still matches, since the system may have reused its ID.
    // A command such as npm may have died and left the service behind. The system does not reuse
    // the ID while that group has a member, and the taken port shows that one is left.
    const current = identityOf(groupId);
    const isSameBoot = identity.startsWith(`${operatingSystem.bootId()} `);
    const isOrphaned = current === undefined && isSameBoot && isPortTaken;
    if (!(groupId > 1) || (current !== identity && !isOrphaned)) return false;
    return process.kill(-groupId, "SIGKILL");
  } catch {
    return false;
  }
}

/**
 * Identifies a process by the machine's boot ID and its start time. Returns undefined if it does
 * not exist.
 */
function identityOf(processId: number): string | undefined {
  const start = operatingSystem.startOf(processId);
  return start ? `${operatingSystem.bootId()} ${start}` : undefined;
}
