/** Tries `stet new` of an installed package. */
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import type { Command } from "#fixtures/node-process";
import { ROOT, VERSION } from "../../../../deploy/packages/places.ts";
import { runCommand } from "../../../../deploy/packages/run-command.ts";
import { inUserFolder } from "./user-folder.ts";

const VENDORED = {
  typescript: `vendor/stet-library-${VERSION}.tgz`,
  python: `vendor/stet_library-${VERSION}-py3-none-any.whl`,
};
const PAGE = "public/stet-page.js";
const TESTS = {
  typescript: [
    ["npm", "run", "check"],
    ["npm", "test"],
  ],
  python: [[".venv/bin/python", "-m", "pytest"]],
} as const;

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
    for (const [language, vendored] of Object.entries(VENDORED)) {
      const project = join(folder, language);
      const flags = ["--template", "agent", "--language", language, "--no-install"];
      await runCommand(program, [...words, "new", `/${relative(root, project)}`, ...flags]);
      const files = [...["common", language].flatMap(listTemplate), vendored, PAGE];
      const lost = files.filter((file) => !existsSync(join(project, file)));
      if (lost.length > 0) throw new Error(`stet new does not write ${lost.join(", ")}`);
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

/** Creates each template in each language as a user does, and runs the project's own tests. */
export async function tryTemplates(stet: string): Promise<void> {
  for (const template of ["greeter", "agent"]) {
    for (const [language, commands] of Object.entries(TESTS)) {
      await inUserFolder(
        ["node22", "npm10", "python3.11"],
        async (_, run) => {
          await run("stet", "new", ".", "--template", template, "--language", language);
          for (const [program, ...words] of commands) await run(program, ...words);
        },
        stet,
      );
    }
  }
}
