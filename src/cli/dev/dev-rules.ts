/** Keeps the rules of the `stet dev` node equal to those of the code and of `rules.toml`. */
import { unwatchFile, watchFile } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "#base/error-message";
import { formatRuleChanges } from "#core/api-types/registry";
import { replaceRuleSet } from "#libraries/endpoint/rule-set";
import { RULES_FILE, readRulesFile } from "#platform/config/declaration-file";

export interface DevRulesOptions {
  readonly folder: string;
  /** URL of the admin API. */
  readonly admin: string;
  readonly readToken: () => string | undefined;
  readonly signal: AbortSignal;
  readonly print: (line: string) => void;
  readonly warn: (line: string) => void;
}

/** The set to which the rules of the file belong. */
const SET = "stet.dev";
const AGAIN_MS = 1_000;
const POLL_MS = 300;

/** Applies the rules at the start, after each change of the file, and when a registrar asks. */
export class DevRules {
  readonly #options: DevRulesOptions;
  #last: Promise<unknown> = Promise.resolve();
  /** The entries of the last version of the file that the node has accepted. */
  #accepted: readonly unknown[] | undefined;

  constructor(options: DevRulesOptions) {
    this.#options = options;
    const { folder, signal, warn } = options;
    const path = join(folder, RULES_FILE);
    const onChange = async (): Promise<void> => {
      for (const warning of await this.apply()) warn(`Warning: ${warning}`);
    };
    // Polling also notices a file that appears, that an editor replaces, or that a link leads to.
    watchFile(path, { interval: POLL_MS, persistent: false }, (now, before) => {
      if (now.ctimeMs !== before.ctimeMs) void onChange();
    });
    signal.addEventListener("abort", () => unwatchFile(path), { once: true });
    // The first registration prints the warnings. Before it, every rule would seem unused.
    void this.apply();
  }

  /** Resolves once all earlier calls of `apply` have ended. */
  whenApplied(): Promise<unknown> {
    return this.#last;
  }

  /**
   * Applies the rules, after all earlier calls have ended. While the file is wrong, its last
   * correct rules stay. Resolves with the node's warnings about limits.
   */
  apply(): Promise<readonly string[]> {
    const applied = this.#last.then(() => this.#applyNow());
    this.#last = applied;
    return applied;
  }

  async #applyNow(): Promise<readonly string[]> {
    const { folder, signal, warn } = this.#options;
    try {
      return await this.#send(readRulesFile(join(folder, RULES_FILE), RULES_FILE) ?? []);
    } catch (error) {
      if (signal.aborted) return [];
      warn(`The rules stay as they were. ${errorMessage(error).trimEnd()}`);
      // The rules of the code may have changed all the same.
      return (this.#accepted && (await this.#send(this.#accepted).catch(() => []))) ?? [];
    }
  }

  /** @throws Error if the node refuses the rules, or `stet dev` ends */
  async #send(rules: readonly unknown[]): Promise<readonly string[]> {
    const { admin, signal, print, warn } = this.#options;
    for (let tries = 0; ; tries++) {
      const result = await replaceRuleSet(admin, SET, rules, signal, this.#options.readToken());
      if ("changes" in result) {
        this.#accepted = rules;
        for (const line of formatRuleChanges(result.changes)) print(line);
        return result.warnings ?? [];
      }
      const { status, reason } = result;
      const isOfFile = status === 400 || status === 422;
      if (status < 500) throw new Error(isOfFile ? `"${RULES_FILE}" is wrong: ${reason}` : reason);
      if (tries === 0) warn(`The rules are not applied yet: ${reason}; trying again`);
      await sleep(AGAIN_MS, undefined, { signal });
    }
  }
}
