/** Makes what commands print comparable: without times, ids, ports and widths of columns. */
import type { Scene } from "./scene.ts";

/** How a command ended. */
export interface Print {
  readonly exitCode: number;
  readonly output: string;
  readonly errors: string;
}

const UNIT = "(?:days?|hours?|minutes?|seconds?|ms|us|ns)";
const DURATION = new RegExp(
  `\\b(?:(?:in )?(?:\\d+|an?) ${UNIT}(?:, | and )?)+(?: ago| left)?`,
  "g",
);
const PATTERNS: readonly (readonly [pattern: RegExp, name: string])[] = [
  // Said of those that have waited for some seconds.
  [/\. The key will not be released until this invocation is complete| ago(?=\))/g, ""],
  [/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?(?:Z| \+00:00)?/g, "<time>"],
  [/\w{3}, ?\d+ \w{3} \d{4} \d\d:\d\d:\d\d \+0000/g, "<time>"],
  [/\w{3} \d+ \w{3} \d{4} \d\d:\d\d:\d\d \+00:00/g, "<time>"],
  [DURATION, "<duration>"],
  [/\bnow(?: ago)?\b/g, "<duration>"],
  [/\b\d+(?:\.\d+)?(?:ns|µs|us|ms|s)\b/g, "<duration>"],
  [/\b(inv|dp|vq|sub)_\w{10,}/g, "<$1>"],
  [/\b01[0-9A-Z]{24}\b/g, "<key>"],
  [/127\.0\.0\.1:\d+/g, "<address>"],
  [/\/\S*cli-compat-\w+/g, "<home>"],
];

/** Its words: both servers list handlers, services and state in any order. */
export function comparable({ exitCode, output, errors }: Print, scene: Scene): string[] {
  const lines = `${output}\n${errors}`
    .split("\n")
    .map((line) =>
      withNames(line, scene)
        .replace(/[\s│┌┐└┘─―]+/g, " ")
        .trim(),
    )
    // Frames of stacks, and the place of files.
    .filter((line) => !/^at |\(file:/.test(line));
  const words = lines.flatMap((line) => line.split(/[\s,[\]]+/)).filter((word) => word !== "");
  return [`exit ${exitCode}`, ...words];
}

function withNames(line: string, scene: Scene): string {
  let text = line;
  for (const [name, id] of Object.entries(scene)) text = text.replaceAll(id, `{${name}}`);
  return PATTERNS.reduce((before, [pattern, name]) => before.replace(pattern, name), text);
}

/** Invocations of the scene that a result names. */
export function namedIn({ output }: Print, scene: Scene): string[] {
  const invocations = Object.entries(scene).filter(([, id]) => id.startsWith("inv_"));
  return invocations.filter(([, id]) => output.includes(id)).map(([name]) => name);
}

/** What only one of them has. */
export function difference(left: readonly string[], right: readonly string[]): string[] {
  const rest = [...right];
  const missing = left.filter((word) => {
    const at = rest.indexOf(word);
    if (at !== -1) rest.splice(at, 1);
    return at === -1;
  });
  const listed = (sign: string, words: readonly string[]) =>
    words.length === 0 ? [] : [`${sign} ${words.join(" ")}`];
  return [...listed("-", missing), ...listed("+", rest)];
}
