/** Installs the library for Python from its wheel and from a git address. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { basename, join } from "node:path";
import { LIBRARY_WHEEL } from "../../../../deploy/packages/library-release.ts";
import { ROOT, VERSION } from "../../../../deploy/packages/places.ts";
import { inUserFolder } from "./user-folder.ts";

const SOURCES = "src/libraries/python";
const PYTHON = ".venv/bin/python";
const PIP = ["-m", "pip", "--quiet", "--disable-pip-version-check"];
/** pytest finds the fixture through the entry point of the installed package. */
const USE = `import importlib.metadata, stet
[plugin] = importlib.metadata.entry_points(group="pytest11", name="stet")
plugin.load()
print(importlib.metadata.version("stet-library"))`;

/** The git address takes what is committed. */
export function tryWheel(): Promise<void> {
  return inUserFolder(["python3.15"], async (folder, run) => {
    const pip = (...words: string[]) => run(PYTHON, ...PIP, ...words);
    await run("python3", "-m", "venv", ".venv");
    await pip("install", "pytest", "packaging");
    for (const source of [LIBRARY_WHEEL, `git+file://${ROOT}#subdirectory=${SOURCES}`]) {
      await pip("install", source);
      assert.equal(await run(PYTHON, "-c", USE), `${VERSION}\n`);
      await pip("uninstall", "--yes", "stet-library");
    }
    // The build writes the wheel without Python, so it has to equal that of Python's own tools.
    cpSync(join(ROOT, SOURCES), join(folder, "sources"), { recursive: true });
    await pip("wheel", "--no-deps", "./sources");
    const describe = async (wheel: string): Promise<unknown> =>
      JSON.parse(await run(PYTHON, join(import.meta.dirname, "describe_wheel.py"), wheel));
    assert.deepEqual(await describe(LIBRARY_WHEEL), await describe(basename(LIBRARY_WHEEL)));
  });
}
