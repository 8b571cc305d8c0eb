/**
 * Which invocations may have ended this node.
 *
 * While a large message of a deployment is read, a file says whose it is. Reading takes one turn of
 * the event loop, so that a file which a start finds names the one that was being read when the
 * process ended. It is tried again once, while no other large message is held; after a second end
 * it is paused. Small messages, which are nearly all, cost nothing.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { InvocationId } from "#core/model/index";

/** Size from which a message is worth a file: reading it takes much longer than writing that. */
export const SUSPECT_BYTES_MIN: number = 4 * 1024 * 1024;

/** Ends of the process after which an invocation is not tried any more. */
const ENDS_MAX = 2;
/** Looks at whether other large messages are held; then a suspect starts all the same. */
const LOOKS_MAX = 60;
/** Files that are remembered; each stands for an end of the process. */
const FILES_MAX = 100;

interface Suspect {
  readonly ends: number;
  looks: number;
}

/** Invocations whose messages were being read when the process ended, in a folder of their own. */
export class Suspects {
  readonly #folder: string;
  readonly #suspects = new Map<string, Suspect>();

  /** Reads what earlier processes have left. */
  constructor(folder: string) {
    this.#folder = folder;
    if (!existsSync(folder)) return;
    for (const name of readdirSync(folder).slice(0, FILES_MAX)) {
      const ends = Number(readFileSync(join(folder, name), "utf8")) || 1;
      this.#suspects.set(name, { ends, looks: 0 });
    }
  }

  /** A large message is about to be read. */
  startsReading(id: InvocationId): void {
    const ends = (this.#suspects.get(id)?.ends ?? 0) + 1;
    try {
      mkdirSync(this.#folder, { recursive: true });
      writeFileSync(join(this.#folder, id), String(ends));
    } catch {
      // A full disk: the message is read without a witness.
    }
  }

  /** The message was read, and the process is well: nothing is left of a suspicion. */
  hasRead(id: InvocationId): void {
    this.#suspects.delete(id);
    try {
      rmSync(join(this.#folder, id), { force: true });
    } catch {
      // It would count as an end at the next start; one more has to follow to have an effect.
    }
  }

  /** True if an attempt should wait until less is held. */
  shouldWait(id: InvocationId, heldBytes: number): boolean {
    const suspect = this.#suspects.get(id);
    if (suspect === undefined || heldBytes < SUSPECT_BYTES_MIN) return false;
    return ++suspect.looks <= LOOKS_MAX;
  }

  /** Ends of the process if there were too many; resuming the invocation starts anew. */
  takeGuilty(id: InvocationId): number | undefined {
    const ends = this.#suspects.get(id)?.ends ?? 0;
    if (ends < ENDS_MAX) return undefined;
    this.hasRead(id);
    return ends;
  }
}
