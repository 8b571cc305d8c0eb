/** Takes a framework's new app through the manual, from `stet add` to a job in its image. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { ROOT } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";
import { report } from "../agent/checks.ts";
import { commandsOf } from "../agent/readme.ts";
import { APART } from "../newcomer/own-network.ts";
import { COMMIT, createMachine, type Program, shell } from "./machine.ts";
import { buildImage, runWorkflow } from "./printed-files.ts";

interface NewApp {
  /** The section of both pages. */
  readonly heading: string;
  readonly image: string;
  /** What the base image has, and what the developer has besides. */
  readonly base: readonly Program[];
  readonly developer: readonly Program[];
  /** Creates the folder `shop`. */
  readonly create: string;
  /** Prepares the database in the container. */
  readonly migrate: string;
}

export const APPS: Readonly<Record<string, NewApp>> = {
  nextjs: {
    heading: "Next.js",
    image: "node:26-slim",
    base: ["node26", "npm11"],
    developer: ["stet"],
    // The app pins its pnpm, so the developer installs the one that CI and the image get. The usual
    // first page would download its fonts.
    create: `npm install --global pnpm@10
      pnpm dlx create-next-app@16.4.3 shop --yes --use-pnpm --empty --ts --app \\
      --no-tailwind --no-linter --no-src-dir --disable-git`,
    migrate: "true",
  },
  django: {
    heading: "Django",
    image: "python:3.15-slim",
    base: ["python3.15"],
    developer: ["uv", "stet"],
    create: `uv init shop --no-package && cd shop && uv add django==5.2.20
      uv run django-admin startproject shop .`,
    migrate: ".venv/bin/python manage.py migrate",
  },
};

const DOCS = join(ROOT, "docs");
const [GUIDE, SHIPPING] = ["web-apps.md", "ci-and-containers.md"];

/** @param isBuilt whether the CI job gets the `stet` of this checkout, instead of building one */
export async function tryNewApp(app: NewApp, work: string, isBuilt: boolean): Promise<void> {
  const { heading, base } = app;
  const [folder, clone, image] = [join(work, "shop"), join(work, "clone"), join(work, "image")];
  const laptop = await createMachine(join(work, "laptop"), [...base, ...app.developer]);
  await shell(app.create, work, laptop);
  const [add = "", , request = ""] = commandsOf(DOCS, heading, GUIDE);
  assert.match(await shell(add, folder, laptop), new RegExp(`mount handlers in ${heading}`));
  for (const command of commandsOf(DOCS, heading, SHIPPING)) await shell(command, folder, laptop);
  for (const page of [GUIDE, SHIPPING]) writePrintedFiles(page, heading, folder);
  await shell(`${COMMIT} && git clone --quiet . ../clone`, folder, laptop);
  report(`${heading}: stet add`);

  const variables = await createMachine(join(work, "base"), base);
  const command = await buildImage(folder, image, { name: app.image, variables });
  // Neither the image nor the clone may need a file of the developer's folder.
  rmSync(folder, { recursive: true });
  await shell(app.migrate, image, variables);
  const visit = [process.execPath, join(import.meta.dirname, "visit.ts"), request, ...command];
  await runCommand("unshare", [...APART, ...visit], { folder: image, variables });
  report(`${heading}: a job runs from the container's layers`);

  const tools = new Set<Program>([...base, "node26", "npm11"]);
  if (isBuilt) tools.add("stet");
  await runWorkflow(clone, await createMachine(join(work, "ci"), [...tools]), isBuilt);
  report(`${heading}: the CI job passes in a fresh clone`);
}

/** Writes each block of a section to the file that its first line names. */
function writePrintedFiles(page: string, heading: string, folder: string): void {
  const sections = readFileSync(join(DOCS, page), "utf8").split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const blocks = section.matchAll(/^```\w+\n(?:\/\/|#) (\S+)\n(.*?)^```$/gms);
  for (const [, path = "", text = ""] of blocks) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}
