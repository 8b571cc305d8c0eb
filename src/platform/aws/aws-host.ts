import { readFileSync } from "node:fs";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";

/**
 * The environment in which credentials are searched. Empty variables count as unset, as in the AWS
 * tools.
 */
export interface AwsEnvironment {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /**
   * Whether the instance metadata service may be queried at its well-known address. Only a server
   * process sets this, so that a node inside a test never sends anything there.
   */
  readonly mayAskInstance?: boolean | undefined;
}

/** The dependencies of the search for credentials. */
export interface CredentialDependencies extends AwsEnvironment {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the text of a file, or undefined if it cannot be read. */
  readFile(path: string): string | undefined;
}

/**
 * Returns the text of a file, or undefined if it cannot be read. Also decodes UTF-16, which
 * PowerShell writes.
 */
export function readTextFile(path: string): string | undefined {
  try {
    const bytes = readFileSync(path);
    const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)];
    return new TextDecoder(encoding).decode(bytes);
  } catch {
    return undefined;
  }
}
