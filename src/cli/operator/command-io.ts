import { escapeMessage } from "#base/display-text";
import { printJson, reformatJson } from "#base/json-text";
import { type ExitCode, OperatorError, toCommandFailure, usageError } from "./operator-error.ts";
import type { Terminal } from "./terminal.ts";

/** Prints a command's result and prompts the user for confirmation. */
export interface CommandIo extends Pick<CommandIoOptions, "isAgreed"> {
  /** Prints the result: for scripts as JSON, for people as text. */
  report(value: unknown, text: string | (() => string)): void;
  /**
   * Prompts before an action that is hard to undo, and resolves when the user agrees.
   *
   * @throws OperatorError when the user declines, or there is no terminal for the prompt
   */
  confirm(prompt: string, expected?: string): Promise<void>;
  /**
   * Like `confirm`, but proceeds if there is no terminal. Commands that did not prompt in earlier
   * versions use this.
   */
  confirmHere(prompt: string): Promise<void>;
}

/** Options that control a command's output and prompts. */
export interface CommandIoOptions {
  readonly isJson: boolean;
  /** The user has confirmed in advance, with `--yes`. */
  readonly isAgreed: boolean;
  /**
   * True for operator commands. If they need confirmation but have no terminal and no `--yes`, they
   * fail with a usage error, while other commands exit with code 3.
   */
  readonly isForOperators: boolean;
}

const EXIT_UNASKED = 3;
const EXIT_DECLINED = 7;

export function createCommandIo(terminal: Terminal, options: CommandIoOptions): CommandIo {
  const { isJson, isAgreed, isForOperators } = options;
  const confirm = async (prompt: string, expected?: string): Promise<void> => {
    if (isAgreed) return;
    if (!terminal.isInteractive) {
      const text = `${prompt}\nThere is no terminal to ask on: add --yes to continue`;
      if (isForOperators) throw usageError(text);
      throw new OperatorError("CANCELLED", text, { exitCode: EXIT_UNASKED });
    }
    const isWord = expected !== undefined;
    const choice = isWord ? `Type "${expected}" to continue: ` : "Continue? [y/N] ";
    const answer = (await terminal.ask(`${escapeMessage(prompt)}\n${choice}`)).trim();
    if (isWord ? answer === expected : /^y(es)?$/i.test(answer)) return;
    throw new OperatorError("CANCELLED", "Nothing was done", {
      exitCode: EXIT_DECLINED,
      advice: "",
    });
  };
  return {
    isAgreed,
    report: (value, text) => {
      if (isJson) terminal.print(reformatJson(printJson(value), 2));
      else terminal.print(typeof text === "string" ? text : text());
    },
    confirm,
    confirmHere: async (prompt) => {
      if (terminal.isInteractive) await confirm(prompt);
    },
  };
}

/** Prints why a command failed, and returns its exit code. */
export function printFailure(
  terminal: Pick<Terminal, "note">,
  error: unknown,
  isJson: boolean,
): ExitCode {
  const { code, message, hint, exitCode } = toCommandFailure(error);
  if (isJson) terminal.note(JSON.stringify({ error: { code, message, hint } }));
  else {
    terminal.note(`stet: ${message}`);
    if (hint !== undefined) terminal.note(`${code}: ${hint}`);
  }
  return exitCode;
}
