/** The machines, ways to install Stet and languages that are tried: each with one of the others. */
import { join } from "node:path";
import { PROJECT_TEMPLATES } from "#cli/project/templates";
import { archivePath, makeArchive } from "../../../deploy/packages/archive.ts";
import { packForNpm } from "../../../deploy/packages/npm-package.ts";
import { ROOT } from "../../../deploy/packages/places.ts";
import { HERE } from "../packages/root-folder.ts";
import type { Tool } from "./machine.ts";

/** One newcomer. */
export interface Cell {
  readonly name: string;
  readonly tools: readonly Tool[];
  /** Resolves with what they got, which is `$STET` in the commands. */
  readonly from: () => Promise<string>;
  /** What they type in an empty folder. `$JAVASCRIPT` is a service that they write by hand. */
  readonly commands: string;
  /** What starts the service, and where. */
  readonly develop: string;
  readonly folder: string;
  readonly source: string;
}

const NEW = { develop: "stet dev", folder: "shop" };
const TYPESCRIPT = { ...NEW, source: PROJECT_TEMPLATES.greeter.typescript.main };
const PYTHON = { ...NEW, source: PROJECT_TEMPLATES.greeter.python.main };
const BY_HAND = { folder: ".", source: "app.mjs" };
const WRITE = 'echo "$JAVASCRIPT" > app.mjs';
const SDK = "@restatedev/restate-sdk";

const fromArchive = async (): Promise<string> => {
  await makeArchive(HERE);
  return archivePath(HERE);
};
const UNPACK = `mkdir stet && tar -xf "$STET" --strip-components 1 -C stet`;
const fromGit = async (): Promise<string> => `git+file://${ROOT}`;

export const CELLS: readonly Cell[] = [
  {
    name: "global",
    tools: ["node26", "npm11"],
    from: packForNpm,
    commands: 'npm install --global --prefix "$PWD/global" "$STET" && stet new shop',
    ...TYPESCRIPT,
  },
  {
    name: "archive",
    tools: ["python3.15"],
    from: fromArchive,
    commands: `${UNPACK} && stet new shop --language python`,
    ...PYTHON,
  },
  {
    name: "npm",
    tools: ["node26", "npm11"],
    from: packForNpm,
    commands: `npm install "$STET" ${SDK} && ${WRITE}`,
    develop: "npx stet dev -- node app.mjs",
    ...BY_HAND,
  },
  {
    name: "latest",
    tools: ["node26", "npm12"],
    from: packForNpm,
    commands: 'npm install "$STET" && npx stet new shop',
    ...TYPESCRIPT,
    develop: "npx stet dev",
  },
  {
    name: "pnpm",
    tools: ["node26", "pnpm10"],
    from: packForNpm,
    commands: `pnpm add "$STET" ${SDK} && ${WRITE}`,
    develop: "pnpm stet dev -- node app.mjs",
    ...BY_HAND,
  },
  {
    name: "yarn1",
    tools: ["node26", "yarn1"],
    from: packForNpm,
    commands: `yarn init --yes && yarn add "stet@file:$STET" ${SDK} && ${WRITE}`,
    develop: "yarn stet dev -- node app.mjs",
    ...BY_HAND,
  },
  {
    name: "yarn4",
    tools: ["node26", "yarn4"],
    from: packForNpm,
    // As this command asks for where Yarn uses archives.
    commands: `echo "nodeLinker: node-modules" > .yarnrc.yml && yarn init --yes &&
      yarn add "stet@file:$STET" ${SDK} && ${WRITE}`,
    develop: "yarn stet dev -- node app.mjs",
    ...BY_HAND,
  },
  {
    name: "python",
    tools: ["node26", "npm11", "python3.15"],
    from: packForNpm,
    commands:
      'npm install --global --prefix "$PWD/global" "$STET" && stet new shop --language python',
    ...PYTHON,
  },
  {
    name: "git",
    // Later versions of npm warn of any script that builds a package from git.
    tools: ["node26", "npm10"],
    from: fromGit,
    commands: `npm install "$STET" ${SDK} && ${WRITE}`,
    develop: "npx stet dev -- node app.mjs",
    ...BY_HAND,
  },
];

/** The templates' first service with the plain SDK, for a project that has no library. */
export const JAVASCRIPT = `import * as restate from "${SDK}";
import { loadEnv, serve } from "stet/serve";
loadEnv();
async function greet(context, name) {
  const greeting = await context.run("choose", () => (Math.random() < 0.5 ? "Hello" : "Good day"));
  await context.sleep({ seconds: 3 });
  return \`\${greeting} \${name}!\`;
}
await serve({ services: [restate.service({ name: "Greeter", handlers: { greet } })] });
`;

/** Where the commands above put `stet`. */
export function programFolders(folder: string): readonly string[] {
  return ["global/bin", "stet/bin"].map((each) => join(folder, each));
}
