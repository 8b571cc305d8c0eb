/** Tries `stet new` and `stet add` of an installed package. */
import assert from "node:assert/strict";
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import type { Command } from "#fixtures/node-process";
import { ROOT, VERSION } from "../../../../deploy/packages/places.ts";
import { runCommand } from "../../../../deploy/packages/run-command.ts";
import { inUserFolder, type Run } from "./user-folder.ts";

const LIBRARIES = {
  typescript: `stet-library-${VERSION}.tgz`,
  python: `stet_library-${VERSION}-py3-none-any.whl`,
};
const PAGE = "public/stet-page.js";

/**
 * Checks that the package has lost no file of the agent's template or of the library.
 *
 * @param root the folder that the command sees as `/`
 */
export async function checkNewProjects([program, ...words]: Command, root = "/"): Promise<void> {
  const folder = mkdtempSync(join(root === "/" ? tmpdir() : join(root, "tmp"), "stet-new-"));
  try {
    // In an image, the command runs as another user.
    chmodSync(folder, 0o777);
    for (const [language, library] of Object.entries(LIBRARIES)) {
      const project = join(folder, language);
      const flags = ["--template", "agent", "--language", language, "--no-install"];
      const seen = `/${relative(root, project)}`;
      await runCommand(program, [...words, "new", seen, ...flags]);
      const files = [...["common", language].flatMap(listTemplate), "vendor", PAGE];
      const lost = files.filter((file) => !existsSync(join(project, file)));
      if (lost.length > 0) throw new Error(`stet new does not write ${lost.join(", ")}`);
      rmSync(join(project, "vendor"), { recursive: true });
      const added = await runCommand(program, [...words, "add", seen, "--no-install", "--json"]);
      const copy = readFileSync(join(project, JSON.parse(added).file));
      const built = readFileSync(join(ROOT, ".build", "library", library));
      // A package from git has the last commit, whose library may differ from the built one.
      assert.deepEqual(copy.subarray(0, 2), built.subarray(0, 2), "stet add copies no archive");
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function listTemplate(part: string): string[] {
  const folder = join(ROOT, "src", "cli", "templates", "agent", part);
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return paths.filter((path) => !/node_modules|__pycache__|\.venv|\.stet|_cache/.test(path));
}

/** Creates each template in each language as a user does, and tries a clone of it. */
export async function tryTemplates(stet: string): Promise<void> {
  for (const template of ["greeter", "agent"]) {
    for (const language of Object.keys(LIBRARIES)) {
      await inUserFolder(
        ["node26", "npm11", "python3.15"],
        async (folder, run) => {
          await run("stet", "new", "first", "--template", template, "--language", language);
          await tryClone(folder, language, run);
        },
        stet,
      );
    }
  }
}

/** Follows the README in a clone, as a teammate does, and checks that the service loads `.env`. */
async function tryClone(folder: string, language: string, run: Run): Promise<void> {
  const git = (...words: string[]) => runCommand("git", words, { folder: join(folder, "first") });
  const inClone = (script: string) => run("/bin/sh", "-ec", `cd clone\n${script}`);
  writeFileSync(join(folder, "first", ".env"), "SECRET=1\n");
  await git("init");
  await git("add", ".");
  await git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "Start");
  await git("clone", ".", "../clone");
  assert.ok(!existsSync(join(folder, "clone", ".env")), "git does not ignore .env");
  const readme = readFileSync(join(folder, "clone", "README.md"), "utf8");
  const [, script] = /## Install and test it.*?```sh\n(.*?)```/s.exec(readme) ?? [];
  assert.ok(script, "The README does not say how to install and test the project");
  await inClone(script);
  writeFileSync(join(folder, "clone", ".env"), "\uFEFFSECRET=from-the-file\rPORT=0\r", "utf16le");
  const show =
    language === "python"
      ? `.venv/bin/python -c 'import app, os; print(os.environ["SECRET"])'`
      : `node -e 'import("./src/app.ts").then(() => { console.log(process.env.SECRET); process.exit(); })'`;
  assert.match(await inClone(show), /from-the-file/);
}
