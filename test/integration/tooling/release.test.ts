// The gate runs in a small repository, whose targets note each start in a file outside of it.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { describe, expect, onTestFinished, test } from "vitest";
import { skipWhen } from "#fixtures/skip";
import { ROOT } from "./run-program.ts";

const SUM = "echo 1 passed, 0 failed";
/** This recipe waits until the test creates the file `go`. */
const WAITING = "echo $$$$ > $(OUT)/pid; until [ -e $(OUT)/go ]; do sleep 0.05; done";

const { PATH, NODE_COMPILE_CACHE } = process.env;

function createProject(recipes: Record<string, string>, setup = "true") {
  const out = mkdtempSync(join(tmpdir(), "stet-gate-"));
  onTestFinished(() => rmSync(out, { recursive: true, force: true }));
  const cwd = join(out, "a project");
  const env = { PATH, NODE_COMPILE_CACHE, OUT: out, TMPDIR: out, ARGS: "-x", UPDATE: "1" };
  const identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  const git = (...words: string[]) =>
    execFileSync("git", [...identity, ...words], { cwd, env, encoding: "utf8" }).trim();
  const commit = (targets: Record<string, string>) => {
    const rules = Object.entries(targets).map(
      ([name, recipe]) => `${name}:\n\t@echo $@ >> $(OUT)/starts; ${recipe}\n\t@${SUM}\n`,
    );
    writeFileSync(
      join(cwd, "Makefile"),
      `${rules.join("")}##@ Build and run\nsetup:\n\t${setup}\n`,
    );
    git("add", ".");
    git("commit", "--message", "Change the targets");
    return git("rev-parse", "--short=9", "HEAD");
  };
  const start = (...words: string[]) => {
    const script = join(ROOT, "test/release/run.ts");
    const child = spawn(process.execPath, [script, ...words], { cwd, env });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (text) => {
        output += text;
      });
    }
    const ended = once(child, "close").then(([code]) => {
      const lines = output.split("\n").filter((line) => line.startsWith("| "));
      const rows = lines.slice(2).map((line) =>
        line
          .split(/ *\| */)
          .slice(1, 4)
          .join(" "),
      );
      return { code, output, rows };
    });
    return { child, ended };
  };
  const read = (name: string) =>
    existsSync(join(out, name)) ? readFileSync(join(out, name), "utf8").trim() : "";
  mkdirSync(cwd);
  git("init", "--quiet", "--initial-branch=main");
  writeFileSync(join(cwd, ".gitignore"), ".build\nignored\n");
  const release = (...words: string[]) => start(...words).ended;
  const starts = () => read("starts").replaceAll("\n", " ");
  return { cwd, out, head: commit(recipes), commit, git, start, release, read, starts };
}

describe("make release", skipWhen(process.platform !== "linux", "the gate needs Linux"), () => {
  test("tells green, red, flaky and skipped apart, and no repeat turns one green", async () => {
    const { head, release, starts } = createProject({
      bad: "false",
      shaky: "! mkdir $(OUT)/once",
      partial: "echo '3 passed, 0 failed, 1 skipped'",
      good: "true",
    });
    const rows = ["bad # red", "shaky # flaky", "partial # skipped", "good # green"];
    const expected = { code: 1, rows: rows.map((row) => row.replace("#", head)) };

    expect(await release()).toMatchObject(expected);
    expect(starts()).toBe("bad shaky partial good bad shaky");
    expect(await release()).toMatchObject(expected);
    expect(await release("--only", "shaky")).toMatchObject(expected);
    expect(starts()).toBe("bad shaky partial good bad shaky partial shaky");
  });

  test("gives targets neither the work tree's files nor the caller's variables", async () => {
    const { cwd, head, release } = createProject({
      a: '[ ! -e ignored -a -z "$(ARGS)$(UPDATE)" ]',
    });
    writeFileSync(join(cwd, "ignored"), "");

    expect(await release()).toMatchObject({ code: 0, rows: [`a ${head} green`] });
  });

  test("keeps the green rows of an earlier revision only with --since", async () => {
    const { head, commit, release, starts } = createProject({ a: "true", b: "false" });
    await release();
    const next = commit({ a: "true", b: "true", added: "true" });
    const others = [`b ${next} green`, `added ${next} green`];

    const kept = await release("--since", head);

    expect(kept).toMatchObject({ code: 0, rows: [`a ${head} green`, ...others] });
    expect(await release("--table")).toMatchObject({ code: 1, rows: ["a  not run", ...others] });
    expect(starts()).toBe("a b b b added");
  });

  test.each(["SIGINT", "SIGHUP", "SIGKILL"] as const)(
    "ends its target after %s, and resumes with it",
    async (signal) => {
      const project = createProject({ first: "true", long: WAITING, last: "true" });
      const { child, ended } = project.start();
      await expect.poll(() => project.read("pid")).not.toBe("");

      child.kill(signal);

      expect((await ended).code).toBe(signal === "SIGKILL" ? null : 130);
      await expect.poll(() => existsSync(`/proc/${project.read("pid")}/cwd`)).toBe(false);
      writeFileSync(join(project.out, "go"), "");
      expect((await project.release()).code).toBe(0);
      expect(project.starts()).toBe("first long long last");
    },
  );

  test("lets no earlier green row count after the commit that failed it is amended", async () => {
    const { head, commit, git, release } = createProject({ a: "true" });
    await release();
    commit({ a: "false" });
    await release();

    git("commit", "--amend", "--message", "Reword");

    expect((await release("--since", head, "--table")).rows).toEqual(["a  not run"]);
  });

  test("keeps a row red although it has since passed on an older revision", async () => {
    const { head, commit, git, release } = createProject({ a: "true" });
    const broken = commit({ a: "false" });
    await release();
    git("checkout", "--quiet", head);
    await release();
    git("checkout", "--quiet", "main");

    commit({ a: "false; false" });

    expect((await release("--since", head, "--table")).rows).toEqual([`a ${broken} red`]);
  });

  test("remembers through a stop that --only has asked for a row", async () => {
    const { head, commit, read, release, start } = createProject({ a: "true" });
    await release();
    commit({ a: WAITING });
    const { child, ended } = start("--since", head, "--only", "a");
    await expect.poll(() => read("pid")).not.toBe("");

    child.kill();
    await ended;

    expect((await release("--since", head, "--table")).rows).toEqual(["a  not run"]);
  });

  test("refuses a second gate in the same folder", async () => {
    const project = createProject({ long: WAITING });
    const first = project.release();
    await expect.poll(project.starts).toBe("long");

    const { code, output } = await project.release();

    writeFileSync(join(project.out, "go"), "");
    expect([code, (await first).code]).toEqual([2, 0]);
    expect(output).toContain("Another gate is running");
  });

  test("runs nothing if the setup fails", async () => {
    const { release } = createProject({ a: "true" }, "false");

    expect(await release()).toMatchObject({ code: 1, rows: ["a  not run"] });
  });

  test.each([
    ["a file that is not committed", "new.ts", [], "commit or remove these first:\n?? new.ts"],
    ["unreadable results", ".build/release/results.json", [], "delete it to start over"],
    ["an unknown row", "ignored", ["--only", "b"], 'No row is named "b"'],
    ["an unknown revision", "ignored", ["--since", "nowhere"], "nowhere"],
  ])("refuses %s", async (_, file, words, message) => {
    const { cwd, release, starts } = createProject({ a: "true" });
    mkdirSync(join(cwd, ".build/release"), { recursive: true });
    writeFileSync(join(cwd, file), "");

    const { code, output } = await release(...words);

    expect([code, starts(), output]).toEqual([2, "", expect.stringContaining(message)]);
  });
});
