// Builds the wheel of the library for Python, without Python: a wheel of pure Python is a zip file
// of the sources and their metadata. `make packages` compares it with the one that pip builds.
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "smol-toml";
import { zip } from "./file-archives.js";
import { readSourceFolder } from "./source-folder.js";

const TAG = "py3-none-any";

/**
 * Returns the name and the content of the wheel.
 *
 * @param {string} root the repository
 * @param {string} version the version of Stet, which `pyproject.toml` must have too
 */
export function buildWheel(root, version) {
  const folder = join(root, "src", "libraries", "python");
  const read = (path) => readFileSync(join(folder, path), "utf8");
  const { "entry-points": entryPoints, ...project } = parse(read("pyproject.toml")).project;
  if (project.version !== version) {
    throw new Error(`Set the version in ${join(folder, "pyproject.toml")} to ${version}`);
  }
  const name = `${project.name.replaceAll("-", "_")}-${version}`;
  const info = `${name}.dist-info`;
  const files = new Map(readSourceFolder(join(folder, "stet"), "stet/"));
  files.set(`${info}/METADATA`, printMetadata(project, read));
  const wheel = { "Wheel-Version": "1.0", Generator: "stet", "Root-Is-Purelib": true, Tag: TAG };
  files.set(`${info}/WHEEL`, printHeaders(wheel));
  if (entryPoints !== undefined) files.set(`${info}/entry_points.txt`, printGroups(entryPoints));
  files.set(`${info}/RECORD`, `${[...files].map(printRecord).join("")}${info}/RECORD,,\n`);
  return [`${name}-${TAG}.whl`, zip(files)];
}

/** Converts the table `project` to core metadata. A key that it does not know must not get lost. */
function printMetadata(project, read) {
  const { name, version, description, license, readme, dependencies = [], ...rest } = project;
  const { "requires-python": python, "optional-dependencies": extras = {}, ...others } = rest;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw new Error(`library-wheel.js does not know project.${unknown}`);
  const optional = Object.entries(extras).flatMap(([extra, requirements]) =>
    requirements.map((requirement) => `${requirement}; extra == "${extra}"`),
  );
  const headers = printHeaders({
    "Metadata-Version": "2.5",
    Name: name,
    Version: version,
    Summary: description,
    "License-Expression": license,
    "Requires-Python": python,
    "Requires-Dist": [...dependencies, ...optional],
    "Provides-Extra": Object.keys(extras),
    "Import-Name": "stet",
    "Description-Content-Type": readme && "text/markdown",
  });
  return readme === undefined ? headers : `${headers}\n${read(readme)}`;
}

/** A list repeats its header, and an undefined value has none. */
function printHeaders(headers) {
  return Object.entries(headers)
    .flatMap(([name, values = []]) => [values].flat().map((value) => `${name}: ${value}\n`))
    .join("");
}

function printGroups(groups) {
  const printEntries = (entries) => Object.entries(entries).map((pair) => `${pair.join(" = ")}\n`);
  return Object.entries(groups)
    .map(([group, entries]) => `[${group}]\n${printEntries(entries).join("")}`)
    .join("\n");
}

function printRecord([path, content]) {
  const digest = createHash("sha256").update(content).digest("base64url");
  return `${path},sha256=${digest},${Buffer.byteLength(content)}\n`;
}
