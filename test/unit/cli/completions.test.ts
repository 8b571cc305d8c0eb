import { expect, test } from "vitest";
import { completionsFor } from "#cli/completions";
import { createTestProgram, runCommand } from "./operator/fake-cluster.ts";

const { program } = createTestProgram({});

test.each([
  [["inv"], ["invocations"]],
  [["inv", "ca"], ["cancel"]],
  [
    ["dp", "re"],
    ["register", "remove"],
  ],
  [
    ["services", "config", ""],
    ["view", "edit", "patch"],
  ],
  [["sql", "--jsonl"], ["--jsonl"]],
  [["kc", "list", "--ye"], []],
])("%j may become %j", (words, found) => {
  expect(completionsFor(program, words)).toEqual(found);
});

test("a shell gets a script that asks for words; an unknown one is refused", async () => {
  const bash = await runCommand("completions generate", { variables: { SHELL: "/usr/bin/bash" } });
  const unknown = await runCommand("completions generate", { variables: { SHELL: "/bin/odd" } });

  expect(bash.printed).toContain("complete -o default -F _stet stet");
  expect(unknown).toMatchObject({ exitCode: 2, printed: "" });
});
