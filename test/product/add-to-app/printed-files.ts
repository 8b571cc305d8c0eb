/** Carries out the manual's CI job and container file, without GitHub and without an engine. */
import assert from "node:assert/strict";
import { cpSync, existsSync, globSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { join, matchesGlob, relative } from "node:path";
import { ROOT } from "../../../deploy/packages/places.ts";
import { shell } from "./machine.ts";

/** The step "Install Stet" takes minutes, so this keeps the folder that each text of it adds. */
const installed = new Map<string, string>();

/**
 * Runs each `run` of the clone's workflow. The machine stands in for the steps with `uses`.
 * @param hasStet whether the machine has `stet` already, so that its installation is skipped
 */
export async function runWorkflow(clone: string, machine: NodeJS.ProcessEnv, hasStet: boolean) {
  const workflow = readFileSync(join(clone, ".github/workflows/test.yml"), "utf8");
  const scripts = [...workflow.matchAll(/ run: (?:\|\n((?: {10}.*\n)+)|(.*))/g)];
  const variables = { ...machine, CI: "true", PATH: machine["PATH"] };
  for (const [, block, line = ""] of scripts) {
    if (block === undefined) await shell(line, clone, variables);
    else if (!hasStet) {
      const folder = installed.get(block) ?? (await installStet(block, clone, variables));
      installed.set(block, folder);
      variables.PATH = `${folder}:${variables.PATH}`;
    }
  }
  assert.match(scripts.at(-1)?.[0] ?? "", /vitest|pytest/, "The job does not end with the tests");
}

async function installStet(script: string, clone: string, variables: NodeJS.ProcessEnv) {
  const temporary = join(clone, "..", "runner");
  mkdirSync(temporary);
  const version = await shell("node_modules/.bin/stet --version", ROOT, variables);
  const job = {
    RUNNER_TEMP: temporary,
    GITHUB_PATH: join(temporary, "path"),
    SERVER_REPOSITORY: ROOT,
    SERVER_REVISION: /[0-9a-f]{12}/.exec(version)?.[0],
  };
  await shell(script, clone, { ...variables, ...job });
  return readFileSync(job.GITHUB_PATH, "utf8").trim();
}

/**
 * Carries out each `COPY` and `RUN` in order, so a command sees only what the lines above it have
 * copied. The machine stands in for the base image.
 *
 * @param folder the image's `WORKDIR`
 * @returns the words of `CMD`
 */
export async function buildImage(
  context: string,
  folder: string,
  base: { readonly name: string; readonly variables: NodeJS.ProcessEnv },
): Promise<readonly string[]> {
  const linesOf = (name: string) =>
    readFileSync(join(context, name), "utf8")
      .split("\n")
      .filter((line) => /^[^#]/.test(line));
  const ignored = linesOf(".dockerignore");
  const filter = (path: string) =>
    !ignored.some((pattern) => matchesGlob(relative(context, path), pattern));
  mkdirSync(folder);
  for (const line of linesOf("Dockerfile")) {
    const [instruction, ...words] = line.split(" ");
    if (instruction === "CMD") return JSON.parse(words.join(" "));
    if (instruction === "FROM") assert.deepEqual(words, [base.name]);
    else if (instruction === "WORKDIR") assert.deepEqual(words, ["/app"]);
    else if (instruction === "RUN") await shell(words.join(" "), folder, base.variables);
    else if (instruction === "COPY") {
      const target = join(folder, words.pop() ?? "");
      for (const pattern of words) {
        const sources = pattern.includes("*") ? globSync(pattern, { cwd: context }) : [pattern];
        for (const name of sources) {
          const source = join(context, name);
          assert.ok(existsSync(source) && filter(source), `${line}: there is no ${name}`);
          const to = statSync(source).isDirectory() ? target : join(target, name);
          cpSync(source, to, { recursive: true, filter });
        }
      }
    } else assert.fail(`This test cannot carry out ${line}`);
  }
  return assert.fail("The container file has no CMD");
}
