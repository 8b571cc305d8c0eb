/** Finds the user's frames and the chain of causes in a stack trace of JavaScript or Python. */

export interface TracedError {
  /** The line with the error's type and message. */
  readonly title: string;
  /** The frames outside libraries and the runtime, the innermost first. */
  readonly ownFrames: readonly string[];
}

const FOREIGN_SCRIPT =
  /node_modules|[( ]node:|\((?:<anonymous>|index \d+)\)|[( ](?:native|wasm)[:)]/;
const FOREIGN_MODULE = /(?:site|dist)-packages|\/lib(?:64)?\/python\d|"<|\/stet\/_\w+\.py/;
const PYTHON_FRAME = /^[ |]*(File ".*", line \d+.*)/;
const PYTHON_CHAIN =
  /^(?:The above exception was the direct cause|During handling of the above).*/m;

/** Returns the thrown error, and then its causes. */
export function readStackTrace(stack: string): readonly TracedError[] {
  const isPython = stack.split("\n").some((line) => PYTHON_FRAME.test(line));
  if (isPython) return stack.split(PYTHON_CHAIN).map(readTraceback).reverse();
  // A message may list its causes too, before the first frame. Each then counts once.
  const [thrown = "", ...rest] = stack.split(/\n(?=\s+at )/);
  return [thrown.split("\n", 1)[0], ...rest].join("\n").split("\nCaused by: ").map(readScriptStack);
}

function readScriptStack(text: string): TracedError {
  const lines = text.split("\n").map((line) => line.trim());
  const ownFrames = lines.filter((line) => line.startsWith("at ") && !FOREIGN_SCRIPT.test(line));
  return { title: lines[0] ?? "", ownFrames };
}

function readTraceback(text: string): TracedError {
  const lines = text.split("\n");
  const frames = lines.flatMap((line) => PYTHON_FRAME.exec(line)?.[1] ?? []);
  return {
    title: lines.find((line) => /^(?!Traceback )\S/.test(line)) ?? "",
    ownFrames: frames.filter((frame) => !FOREIGN_MODULE.test(frame)).reverse(),
  };
}
