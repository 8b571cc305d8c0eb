// Every command explains itself in the same order, and its examples are accepted.
import type { Command } from "commander";
import { beforeEach, describe, expect, test } from "vitest";
import { examplesOf } from "#cli/help/help";
import { createProgram, runProgram } from "#cli/program";
import { createTestProgram } from "./operator/fake-cluster.ts";

const LINE_MAX = 80;

function commandsOf(command: Command, path: readonly string[] = []): (readonly string[])[] {
  const inner = command.createHelp().visibleCommands(command);
  return [path, ...inner.flatMap((each) => commandsOf(each, [...path, each.name()]))];
}

/** A command line whose commands only say that they ran. */
function idleProgram() {
  const { program, noted } = createTestProgram({});
  const ran: Command[] = [];
  const written: string[] = [];
  const disarm = (command: Command): void => {
    command.configureOutput({ writeOut: (text) => written.push(text) });
    const isGroup = command.commands.length > 0 && command.registeredArguments.length === 0;
    if (!isGroup) command.action(() => void ran.push(command));
    for (const each of command.commands) disarm(each);
  };
  disarm(program);
  return { program, ran, written, noted };
}

/** As a shell passes them, up to a pipe, a redirection or a comment. */
function wordsOf(line: string): string[] {
  const words = line.match(/'[^']*'|"[^"]*"|\S+/g) ?? [];
  const end = words.findIndex((word) => /^[|>#]$/.test(word));
  return words.slice(1, end < 0 ? undefined : end).map((it) => it.replace(/^(['"])(.*)\1$/, "$2"));
}

// The tree of commands takes long to build, and commander resets it for each command line.
const { program, ran, written, noted } = idleProgram();
const PATHS = commandsOf(program).map((path) => ({ path, name: path.join(" ") }));

function find(path: readonly string[]): Command {
  return path.reduce((at, name) => at.commands.find((each) => each.name() === name) ?? at, program);
}

/** The same path with each other name of its last command. */
function aliasesOf(path: readonly string[]): readonly string[] {
  const aliases = find(path).aliases();
  return aliases.map((alias) => [...path.slice(0, -1), alias].join(" "));
}

beforeEach(() => void written.splice(0));

describe.each(PATHS)("stet $name", ({ path, name }) => {
  test("begins its help with purpose and examples, and ends with the general options", async () => {
    await runProgram(program, [...path, "--help"]);

    const paragraphs = written.join("").trimEnd().split("\n\n");
    const [purpose, examples = "", usage] = paragraphs;
    const [heading, ...lines] = examples.split("\n");
    expect(purpose).toMatch(/^[A-Z].*\.$/s);
    expect([heading, lines.length >= 2], "two examples in src/cli/help").toEqual([
      "Examples:",
      true,
    ]);
    expect(lines.filter((line) => line.length > LINE_MAX)).toEqual([]);
    expect(usage).toMatch(/^Usage: stet/);
    expect(paragraphs.at(-1)).toMatch(/^General options:\n.*--help/s);
    expect(paragraphs.slice(2, -1).join("\n")).not.toMatch(/^Examples?:|^ {2}--admin /m);
    const starts = [name, ...aliasesOf(path)].map((each) => `  stet ${each}`);
    expect(lines.filter((line) => !starts.some((start) => line.startsWith(start)))).toEqual([]);
  });
});

test("every example is accepted by its command", async () => {
  const examples = new Set(PATHS.flatMap(({ path }) => examplesOf(find(path))));
  const refused: string[] = [];

  for (const example of examples) {
    ran.length = 0;
    noted.length = 0;
    await runProgram(program, wordsOf(example));
    if (ran.length !== 1) refused.push(`${example}: ${noted[0]}`);
  }

  expect(examples.size).toBeGreaterThan(PATHS.length);
  expect(refused).toEqual([]);
});

test("help goes to the terminal, which copes with a closed pipe", async () => {
  const printed: string[] = [];
  const operators = { terminal: { print: (text: string) => printed.push(text) } };

  await runProgram(createProgram({ version: "1", operators } as never), ["--help"]);

  expect(printed.join("\n")).toMatch(/\nCalls and their state:\n.*\nDevelop:\n.*General options/s);
});
