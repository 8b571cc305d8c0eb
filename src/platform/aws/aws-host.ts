import { readFileSync } from "node:fs";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";

/** Where credentials may be. Variables that are empty count as unset, as for the AWS tools. */
export interface AwsWorld {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /**
   * Whether the instance metadata service may be asked at its well-known address. Only a server
   * process sets it, so that a node inside a test never sends anything there.
   */
  readonly mayAskInstance?: boolean | undefined;
}

/** What finding credentials takes from the process. */
export interface AwsHost extends AwsWorld {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Reads a file; `undefined` when there is none. */
  readFile(path: string): string | undefined;
}

/** The text of a file; `undefined` if it cannot be read. PowerShell writes UTF-16. */
export function readTextFile(path: string): string | undefined {
  try {
    const bytes = readFileSync(path);
    const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)];
    return new TextDecoder(encoding).decode(bytes);
  } catch {
    return undefined;
  }
}
