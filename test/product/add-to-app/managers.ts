/** Tries `stet add` with the real package managers. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../../deploy/packages/places.ts";
import { COMMIT, createMachine, type Program, shell } from "./machine.ts";

interface Manager {
  readonly programs: readonly Program[];
  /** Creates an app with another build of this version, which is installed from a file. */
  readonly create: string;
  /** The app's folder and the flag, in a monorepo. */
  readonly words?: string;
  readonly lockFile: string;
  /** Adds a dependency that no install can satisfy. */
  readonly spoil: string;
  /** Installs exactly what is committed. */
  readonly install: string;
  /** Fails unless the app has the real library. */
  readonly use: string;
}

const TARBALL = `stet-library-${VERSION}.tgz`;
const WHEEL = `stet_library-${VERSION}-py3-none-any.whl`;
const OLD_TARBALL = `mkdir package vendor
echo '{ "name": "stet-library", "version": "${VERSION}" }' >package/package.json
tar -czf vendor/${TARBALL} package && rm -r package
echo '{ "name": "app", "version": "1.0.0", "private": true }' >package.json`;
const OLD_WHEEL = `info=stet_library-${VERSION}.dist-info
mkdir $info vendor && touch $info/RECORD
printf 'Metadata-Version: 2.1\\nName: stet-library\\nVersion: ${VERSION}\\n' >$info/METADATA
printf 'Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n' >$info/WHEEL
python3 -m zipfile -c vendor/${WHEEL} $info && rm -r $info`;
const IGNORED = ["node_modules", ".venv", ".yarn", ".pnp.*"].join("\n");
const IMPORT = `-e 'require("stet-library/mount").nextRoute({ services: [] })'`;
const USE_PYTHON = ".venv/bin/python -c 'import stet; stet.asgi([])'";

function forNode(programs: Program[], add: string, lockFile: string, install: string): Manager {
  return {
    programs: ["node26", ...programs],
    create: `${OLD_TARBALL}\n${add} stet-library@file:vendor/${TARBALL}`,
    lockFile,
    spoil: `sed -i 's|"dependencies": *{|&"lost": "file:lost.tgz",|' package.json`,
    install,
    use: `${lockFile === "yarn.lock" ? "yarn " : ""}node ${IMPORT}`,
  };
}

function inMonorepo(manager: Manager, name: string, root: string): Manager {
  const inApp = (script: string) => `cd web\n${script}`;
  return {
    ...manager,
    create: `${root}\nmkdir web\n${inApp(manager.create)}`,
    words: `web --package-manager ${name}`,
    spoil: inApp(manager.spoil),
    use: inApp(manager.use),
  };
}

const NPM = forNode(["npm11"], "npm install", "package-lock.json", "npm ci");
const PNPM = forNode(["pnpm10"], "pnpm add", "pnpm-lock.yaml", "pnpm install --frozen-lockfile");

export const MANAGERS: Readonly<Record<string, Manager>> = {
  npm: NPM,
  pnpm: PNPM,
  yarn1: forNode(["yarn1"], "yarn add", "yarn.lock", "yarn install --frozen-lockfile"),
  yarn4: forNode(["yarn4"], "yarn add", "yarn.lock", "yarn install --immutable"),
  "npm-monorepo": inMonorepo(NPM, "npm", `echo '{ "workspaces": ["web"] }' >package.json`),
  "pnpm-monorepo": inMonorepo(
    PNPM,
    "pnpm",
    "echo {} >package.json && echo 'packages: [web]' >pnpm-workspace.yaml",
  ),
  uv: {
    programs: ["python3.15", "uv"],
    create: `${OLD_WHEEL}\nuv init --bare && uv add ./vendor/${WHEEL}`,
    lockFile: "uv.lock",
    spoil: `sed -i 's|^dependencies = \\[|&"restate-sdk<0",|' pyproject.toml`,
    install: "uv sync --locked",
    use: USE_PYTHON,
  },
  pip: {
    programs: ["python3.15"],
    create: `${OLD_WHEEL}\necho ./vendor/${WHEEL} >requirements.txt
python3 -m venv .venv && .venv/bin/pip install -r requirements.txt`,
    lockFile: "requirements.txt",
    spoil: "echo ./lost >>requirements.txt",
    install: "python3 -m venv .venv && .venv/bin/pip install -r requirements.txt",
    use: USE_PYTHON,
  },
};

export async function tryManager(manager: Manager, work: string): Promise<void> {
  const variables = await createMachine(join(work, "machine"), [...manager.programs, "stet"]);
  const folder = join(work, "app");
  mkdirSync(folder);
  const run = (script: string) => shell(script, folder, variables);
  const add = `stet add ${manager.words ?? ""} --json`;
  await run(`printf '${IGNORED}' >.gitignore\n${manager.create}`);
  await run(COMMIT);
  await assert.rejects(run(manager.use));

  await run(manager.spoil);
  const showChanges = "git status --short --untracked-files=all && git diff";
  const spoiled = await run(showChanges);
  await assert.rejects(run(add), { code: 1, message: /INSTALL_FAILED/ });
  assert.equal(await run(showChanges), spoiled);
  await run("git checkout .");

  const { file } = JSON.parse(await run(add));
  await run(manager.use);
  const vendor = join(folder, existsSync(join(folder, "web")) ? "web" : "", "vendor");
  assert.deepEqual(readdirSync(vendor), [file.slice("vendor/".length)]);
  const lock = readFileSync(join(folder, manager.lockFile), "utf8");
  assert.ok(lock.includes(file) && !lock.includes(TARBALL) && !lock.includes(WHEEL), lock);

  await run(COMMIT);
  assert.deepEqual(JSON.parse(await run(add)).changed, []);
  assert.equal(await run(showChanges), "");

  // The clone must not find the library through a path of the original.
  await run(`git clone --quiet . ../clone && rm -rf '${folder}'`);
  await shell(`${manager.install}\n${manager.use}`, join(work, "clone"), variables);
}
