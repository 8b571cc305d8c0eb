/** Programs and code that clients are made with; all of it goes to one folder. */
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { promisify } from "node:util";

const HERE = import.meta.dirname;
const REPOSITORY = join(HERE, "../../..");
const OUTPUT_BYTES_MAX = 50_000_000;

/** Where everything is that was downloaded or built. */
export const BUILD_FOLDER = join(REPOSITORY, ".build", "grpc");
/** Packages of `tools/`, once `installTools` is done. */
export const TOOLS_FOLDER = join(BUILD_FOLDER, "tools");

/** Resolves with what a program prints. @throws Error with what it says if it fails */
export async function run(
  program: string,
  words: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<string> {
  const env = { ...process.env, ...environment };
  const { stdout } = await promisify(execFile)(program, words, {
    env,
    maxBuffer: OUTPUT_BYTES_MAX,
  });
  return stdout;
}

export function linesOf(text: string): readonly string[] {
  return text.trim().split("\n");
}

/** Installs a program that is written in Go; returns its path. */
export async function installed(name: string, source: string): Promise<string> {
  await run("go", ["install", source], { GOBIN: BUILD_FOLDER });
  return join(BUILD_FOLDER, name);
}

/** Folder of the files that code is generated from, as a user would have it; made anew. */
export function protos(name = "protos"): string {
  const folder = join(BUILD_FOLDER, name);
  rmSync(folder, { recursive: true, force: true });
  cpSync(join(HERE, "sample.proto"), join(folder, "sample.proto"));
  cpSync(join(HERE, "contract", "orders.proto"), join(folder, "orders.proto"));
  const ingress = join(REPOSITORY, "proto", "reflected", "ingress.proto");
  cpSync(ingress, join(folder, "ingress.proto"));
  return folder;
}

/** A plugin of the protobuf compiler: a program, where its code goes, and what it is told. */
export interface Generator {
  readonly local: string;
  readonly out: string;
  readonly opt: readonly string[];
}

/** Generates code from the files of a folder. */
export async function generate(plugins: readonly Generator[], folder = protos()): Promise<void> {
  const template = JSON.stringify({ version: "v2", plugins });
  await buf("generate", folder, "--template", template);
}

/** Runs `buf`, which reads `.proto` files. */
export async function buf(...words: readonly string[]): Promise<void> {
  await installTools();
  const bin = join(TOOLS_FOLDER, "node_modules", ".bin");
  // Plugins may be scripts, which start the `node` that they find.
  const path = [bin, BUILD_FOLDER, join(process.execPath, ".."), process.env["PATH"]];
  await run(join(bin, "buf"), words, { PATH: path.join(delimiter) });
}

let installing: Promise<unknown> | undefined;

/** Installs the packages of `tools/`, once. */
export function installTools(): Promise<unknown> {
  mkdirSync(TOOLS_FOLDER, { recursive: true });
  for (const file of ["package.json", "package-lock.json"]) {
    cpSync(join(HERE, "tools", file), join(TOOLS_FOLDER, file));
  }
  installing ??= run("npm", ["ci", "--ignore-scripts", "--prefix", TOOLS_FOLDER]);
  return installing;
}
