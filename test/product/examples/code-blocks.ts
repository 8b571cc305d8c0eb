/** The code blocks of the pages for users. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** A block as it stands on a page. */
export interface CodeBlock {
  readonly page: string;
  readonly line: number;
  /** Empty if none is named: then it is for a shell. */
  readonly language: string;
  readonly text: string;
}

const ROOT = join(import.meta.dirname, "../../..");
const DEPLOYING = "deploy/README.md";
/** Its commands change a whole machine, so only `make production` may run them. */
export const PRODUCTION_PAGE = "docs/production.md";
const BLOCK = /^```(\w*)\n(.*?)^```$/gms;

/** Reads the README, `docs/` without `PRODUCTION_PAGE`, and the page about deploying, in order. */
export function readCodeBlocks(): readonly CodeBlock[] {
  // `make first-apps` runs the pages about web apps, whose blocks need a framework.
  const exclude = (path: string) =>
    /node_modules|examples\/shop-|(web-apps|ci-and-containers)\.md/.test(path);
  const manual = globSync("docs/**/*.md", { cwd: ROOT, exclude }).sort();
  const pages = ["README.md", ...manual, DEPLOYING];
  return pages.filter((page) => page !== PRODUCTION_PAGE).flatMap(readBlocksOf);
}

export function readBlocksOf(page: string): readonly CodeBlock[] {
  const content = readFileSync(join(ROOT, page), "utf8");
  return [...content.matchAll(BLOCK)].map(({ 1: language = "", 2: text = "", index }) => {
    const line = content.slice(0, index).split("\n").length;
    return { page, line, language, text };
  });
}

/** The commands of a block for a shell: lines, with what belongs to them. */
export function splitCommands(text: string): readonly string[] {
  const commands: string[] = [];
  let rest = text;
  while (rest.trim() !== "") {
    const [, line = "", word] = /^((?:[^\n]*\\\n)*[^\n]*?(?:<<(\w+))?)\n/.exec(rest) ?? [];
    const end =
      word === undefined ? line.length + 1 : rest.indexOf(`\n${word}\n`) + word.length + 2;
    const command = rest.slice(0, end).trim();
    if (command !== "" && !command.startsWith("#")) commands.push(command);
    rest = rest.slice(end);
  }
  return commands;
}
