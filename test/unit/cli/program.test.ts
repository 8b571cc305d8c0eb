import { expect, test } from "vitest";
import { createTestProgram } from "./operator/fake-cluster.ts";

const namesFor = (firstWord?: string) =>
  createTestProgram({}, firstWord).program.commands.map((command) => command.name());

test("the full name of a command builds that command, and no other that calls a cluster", () => {
  const others = new Set([...namesFor("server"), "completions"]);
  const calling = namesFor().filter((name) => !others.has(name));

  const built = calling.map((name) => namesFor(name).filter((each) => !others.has(each)));

  expect(calling).toEqual(expect.arrayContaining(["services", "nodes"]));
  expect(built).toEqual(calling.map((name) => [name]));
});

test.for(["serv", "help", "--json", "completions", "constructor"])(
  "the first word %s builds all commands",
  (firstWord) => {
    expect(namesFor(firstWord)).toEqual(namesFor());
  },
);
