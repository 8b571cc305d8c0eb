/**
 * Detects invocations whose messages may have crashed this node.
 *
 * While a large message from a deployment is read, a marker file names its invocation. Reading
 * takes a single tick of the event loop, so a file that is found at startup names the invocation
 * that was being read during the crash. That invocation is retried once, while no other large
 * message is held, and is paused after a second crash. Small messages, which are nearly all, cost
 * nothing.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { InvocationId } from "#core/model/index";

/**
 * Messages of at least this size get a marker file. Reading them takes much longer than writing it.
 */
export const CRASH_MARKER_BYTES_MIN: number = 4 * 1024 * 1024;

/** An invocation is paused after this many crashes during the reading of its messages. */
const CRASHES_MAX = 2;
/**
 * An invocation that is suspected of a crash waits at most this many polls for other large messages
 * to leave memory. Then it starts anyway.
 */
const POLLS_MAX = 60;
/** Maximum of marker files that are read at startup. Each stands for a crash. */
const FILES_MAX = 100;

interface Suspect {
  readonly ends: number;
  looks: number;
}

/**
 * Tracks invocations whose messages were being read during a crash, as files in a dedicated folder.
 */
export class CrashSuspects {
  readonly #folder: string;
  readonly #suspects = new Map<string, Suspect>();

  /** Reads the marker files that earlier processes left. */
  constructor(folder: string) {
    this.#folder = folder;
    if (!existsSync(folder)) return;
    for (const name of readdirSync(folder).slice(0, FILES_MAX)) {
      const ends = Number(readFileSync(join(folder, name), "utf8")) || 1;
      this.#suspects.set(name, { ends, looks: 0 });
    }
  }

  /** Writes the marker file, before a large message is read. */
  startsReading(id: InvocationId): void {
    const ends = (this.#suspects.get(id)?.ends ?? 0) + 1;
    try {
      mkdirSync(this.#folder, { recursive: true });
      writeFileSync(join(this.#folder, id), String(ends));
    } catch {
      // The disk may be full. The message is then read without a marker.
    }
  }

  /** Removes the marker and clears any suspicion, since the message was read without a crash. */
  hasRead(id: InvocationId): void {
    this.#suspects.delete(id);
    try {
      rmSync(join(this.#folder, id), { force: true });
    } catch {
      // Ignore the error. The leftover marker file counts as one crash at the next start, and an
      // invocation is paused only after two.
    }
  }

  /**
   * Returns true if the invocation is suspected of a crash, and should wait until the invoker holds
   * less memory.
   */
  shouldWait(id: InvocationId, heldBytes: number): boolean {
    const suspect = this.#suspects.get(id);
    if (suspect === undefined || heldBytes < CRASH_MARKER_BYTES_MIN) return false;
    return ++suspect.looks <= POLLS_MAX;
  }

  /**
   * If the invocation has caused `CRASHES_MAX` crashes, returns its crash count and resets it, so
   * that a resume starts afresh. Otherwise returns undefined.
   */
  takeGuilty(id: InvocationId): number | undefined {
    const ends = this.#suspects.get(id)?.ends ?? 0;
    if (ends < CRASHES_MAX) return undefined;
    this.hasRead(id);
    return ends;
  }
}
