import process from "node:process";

/** Where commands write, and whom they ask. */
export interface Terminal {
  /** False in scripts: there is no person to answer. */
  readonly isInteractive: boolean;
  /** Writes a result and ends the line. */
  print(text: string): void;
  /** Writes a remark that is no result: progress, warnings, errors. */
  note(text: string): void;
  /** Shows how far something is, in place of what it said before; an empty text takes it away. */
  status(text: string): void;
  /** Clears the screen for what follows, if the output is a terminal. */
  clear(): void;
  /** Asks a question; an empty answer at the end of the input. */
  ask(question: string): Promise<string>;
}

const CLEAR_SCREEN = "\u001B[2J\u001B[H";
const CLEAR_LINE = "\r\u001B[K";
/** All but line breaks and tabs. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: these are looked for
const CONTROLS = /[\u0000-\u0008\u000B-\u001F\u007F-\u009F]/g;

/** These change the direction of the text behind them, or end its line. */
const TURNING = /[\u2028-\u202E\u2066-\u2069]/g;

/** Errors and values are texts of users, which must not move the cursor or change colours. */
export function showControls(text: string): string {
  return text.replace(CONTROLS, escaped);
}

/** For what people read, where a text of a user must not rearrange its neighbours either. */
export function showForPeople(text: string): string {
  return showControls(text).replace(TURNING, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** The terminal that the process was started from; its streams are touched when they are needed. */
export function processTerminal(): Terminal {
  let output: NodeJS.WriteStream | undefined;
  return {
    get isInteractive() {
      return process.stdin.isTTY === true && process.stderr.isTTY === true;
    },
    print: (text) => {
      output ??= watchedOutput();
      output.write(`${output.isTTY ? showForPeople(text) : showControls(text)}\n`);
    },
    note: (text) => {
      process.stderr.write(`${showForPeople(text)}\n`);
    },
    status: (text) => {
      if (process.stderr.isTTY === true) process.stderr.write(CLEAR_LINE + showForPeople(text));
    },
    clear: () => {
      if (process.stdout.isTTY === true) process.stdout.write(CLEAR_SCREEN);
    },
    ask: async (question) => {
      const { createInterface } = await import("node:readline/promises");
      const lines = createInterface({ input: process.stdin, output: process.stderr });
      try {
        return await lines.question(question);
      } catch (error) {
        // Ctrl-D or Ctrl-C.
        if ((error as Error).name !== "AbortError") throw error;
        process.stderr.write("\n");
        return "";
      } finally {
        lines.close();
      }
    },
  };
}

/** A reader that has seen enough, such as `head`, closes the pipe; that is no failure. */
function watchedOutput(): NodeJS.WriteStream {
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE") throw error;
    process.exit();
  });
  return process.stdout;
}
