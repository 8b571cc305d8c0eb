/** How each kind of package is installed and removed, as its users do it. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { archivePath, makeArchive } from "../../../deploy/packages/archive.ts";
import { debianPath, makeDebian } from "../../../deploy/packages/debian-package.ts";
import { IMAGE_PATH, makeImage } from "../../../deploy/packages/image.ts";
import {
  copyFromBuild,
  LIBRARY_TARBALL,
  LIBRARY_WHEEL,
} from "../../../deploy/packages/library-release.ts";
import { packForNpm } from "../../../deploy/packages/npm-package.ts";
import { type Architecture, OUTPUT, ROOT, VERSION } from "../../../deploy/packages/places.ts";
import { runCommand } from "../../../deploy/packages/run-command.ts";
import { whyNotPrepared } from "../newcomer/machine.ts";
import { tryCheckout } from "./checkout.ts";
import { whyNoMachine } from "./debian-machine.ts";
import { tryEngine, whyNoEngine } from "./engine.ts";
import { type Installed, tryInstalled } from "./installed.ts";
import { tryTemplates } from "./library/new-projects.ts";
import { tryLibraryBriefly, tryNpmLibrary } from "./library/npm-library.ts";
import { tryWheel } from "./library/wheel.ts";
import { tryProduction } from "./production.ts";
import { enterRoot, HERE, layBareRoot, OTHER, whyNotEmulated } from "./root-folder.ts";
import { tryService } from "./service.ts";

/** One kind of package. */
export interface Kind {
  readonly name: string;
  /** It is for another processor than that of this machine. */
  readonly isForOthers?: boolean;
  /** Says what this machine lacks to try it; undefined if nothing. */
  whyUntried?(): string | undefined;
  /** Resolves with the paths of the packages. */
  make(architectures: readonly Architecture[]): Promise<readonly string[]>;
  /** @param port of the sample @throws Error if it does not work */
  tryOut(port: number): Promise<void>;
}

/** The first one is what engines without images for several take. */
export const EVERYWHERE: readonly Architecture[] = [HERE, OTHER];

/** Each package is made once, whichever kinds need it. */
function once<T>(make: (of: T) => Promise<string>): typeof make {
  const made = new Map<T, Promise<string>>();
  return (of) => {
    const path = made.get(of) ?? make(of);
    made.set(of, path);
    return path;
  };
}

const npmPackage = once<void>(packForNpm);
const archive = once(makeArchive);
const debian = once(makeDebian);
const image = once(makeImage);

/** All of them. */
export const KINDS: readonly Kind[] = [
  {
    name: "npm",
    make: async () => [await npmPackage()],
    tryOut: (port) =>
      tryInstalled((folder) => installWithNpm(folder, join(OUTPUT, `stet-${VERSION}.tgz`)), port),
  },
  {
    name: "global",
    make: async () => [await npmPackage()],
    tryOut: (port) => tryInstalled(installGlobally, port),
  },
  {
    name: "library",
    make: async () => [LIBRARY_TARBALL, LIBRARY_WHEEL].map(copyFromBuild),
    tryOut: tryNpmLibrary,
  },
  {
    name: "wheel",
    whyUntried: () => whyNotPrepared(["python3.15"]),
    make: async () => [copyFromBuild(LIBRARY_WHEEL)],
    tryOut: tryWheel,
  },
  {
    name: "templates",
    whyUntried: () => whyNotPrepared(["python3.15"]),
    make: async () => [await npmPackage()],
    tryOut: (port) =>
      tryInstalled(async (folder) => {
        const installed = await installGlobally(folder);
        await tryTemplates(installed.command[0]);
        return installed;
      }, port),
  },
  {
    name: "archive",
    make: (architectures) => Promise.all(architectures.map(archive)),
    tryOut: (port) => tryInstalled((folder) => unpackArchive(folder, HERE), port),
  },
  {
    name: "emulated",
    isForOthers: true,
    whyUntried: whyNotEmulated,
    make: async () => [await archive(OTHER)],
    tryOut: (port) => tryInstalled((folder) => unpackArchive(folder, OTHER), port),
  },
  {
    name: "deb",
    make: (architectures) => Promise.all(architectures.map(debian)),
    tryOut: (port) => tryInstalled(installDebian, port),
  },
  {
    name: "service",
    whyUntried: whyNoMachine,
    make: async () => [await debian(HERE)],
    tryOut: tryService,
  },
  {
    name: "production",
    whyUntried: whyNoMachine,
    make: async () => [await debian(HERE)],
    tryOut: tryProduction,
  },
  {
    name: "image",
    make: async (architectures) => [await image(architectures)],
    tryOut: (port) => tryInstalled(unpackImage, port),
  },
  {
    name: "engine",
    whyUntried: whyNoEngine,
    make: async (architectures) => [await image(architectures)],
    tryOut: tryEngine,
  },
  // These take what is committed.
  { name: "checkout", make: async () => [], tryOut: tryCheckout },
  {
    name: "git",
    make: async () => [],
    tryOut: (port) => tryInstalled((folder) => installWithNpm(folder, `git+file://${ROOT}`), port),
  },
];

/** As on the machine of somebody who has set nothing; news of npm are nobody's fault. */
const UNSET = {
  npm_config_userconfig: "/dev/null",
  npm_config_ignore_scripts: undefined,
  npm_config_update_notifier: "false",
};

/** The command alone, for all folders of a user. */
async function installGlobally(folder: string): Promise<Installed> {
  const words = ["--global", "--prefix", folder];
  const tarball = join(OUTPUT, `stet-${VERSION}.tgz`);
  await runCommand("npm", ["install", ...words, tarball], { folder, variables: UNSET });
  const programs = readdirSync(join(folder, "bin")).join(", ");
  if (programs !== "stet") throw new Error(`it puts ${programs} on the path`);
  return {
    command: [join(folder, "bin", "stet")],
    remove: async () => {
      await runCommand("npm", ["uninstall", ...words, "stet"], { folder, variables: UNSET });
      for (const name of ["bin", "lib"]) rmSync(join(folder, name), { recursive: true });
    },
  };
}

async function installWithNpm(folder: string, source: string): Promise<Installed> {
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }\n');
  const variables = UNSET;
  const words = ["-c", 'npm install "$1" 2>&1', "npm", source];
  const said = await runCommand("sh", words, { folder, variables });
  // From git alone it has a script, and npm 11 names it until somebody has approved it.
  const isExpected = (line: string): boolean =>
    source.startsWith("git+") && line.startsWith("npm warn install-scripts");
  const worries = said.split("\n").filter((line) => line.startsWith("npm ") && !isExpected(line));
  if (worries.length > 0) throw new Error(`npm says: ${said}`);
  await compileService(folder);
  await tryLibraryBriefly(join(folder, "node_modules"));
  return {
    command: [join(folder, "node_modules", ".bin", "stet")],
    remove: async () => {
      await runCommand("npm", ["uninstall", "stet"], { folder, variables });
      const modules = join(folder, "node_modules");
      const rest = readdirSync(modules, { recursive: true, withFileTypes: true })
        .filter((entry) => !entry.isDirectory() && entry.name !== ".package-lock.json")
        .map(({ name }) => name);
      if (rest.length > 0) throw new Error(`npm has left ${rest.slice(0, 5).join(", ")}`);
      for (const name of readdirSync(folder)) rmSync(join(folder, name), { recursive: true });
    },
  };
}

/** Where there is no library but that of C. */
async function unpackArchive(folder: string, architecture: Architecture): Promise<Installed> {
  const root = join(folder, "root");
  mkdirSync(root);
  await layBareRoot(root, architecture);
  await runCommand("tar", ["--extract", "--file", archivePath(architecture)], { folder: root });
  const name = `stet-${VERSION}-linux-${architecture}`;
  return {
    command: [...enterRoot(root, architecture), `/${name}/bin/stet`],
    root,
    remove: async () => rmSync(root, { recursive: true }),
  };
}

/** As `dpkg --install` does on a machine, but into a folder, and without what it depends on. */
async function installDebian(folder: string): Promise<Installed> {
  for (const part of ["etc", "var/lib/dpkg/info", "var/lib/dpkg/updates"]) {
    mkdirSync(join(folder, part), { recursive: true });
  }
  for (const file of [
    "etc/passwd",
    "etc/group",
    "etc/shadow",
    "etc/gshadow",
    "var/lib/dpkg/status",
  ]) {
    writeFileSync(join(folder, file), "");
  }
  const flags = [`--root=${folder}`, "--force-depends", "--force-script-chrootless"];
  await runCommand("dpkg", [...flags, "--force-not-root", "--install", debianPath(HERE)]);
  if (!/^stet:/.test(readFileSync(join(folder, "etc/passwd"), "utf8"))) throw new Error("no user");
  return {
    command: [join(folder, "opt/stet/src/cli/launcher.js")],
    remove: async () => {
      await runCommand("dpkg", [...flags, "--force-not-root", "--purge", "stet"]);
      for (const name of ["opt", "usr", "etc/stet"]) {
        if (existsSync(join(folder, name))) throw new Error(`${name} stayed behind`);
      }
      for (const name of ["etc", "var"]) rmSync(join(folder, name), { recursive: true });
    },
  };
}

/** Puts the layers one upon another, as an engine does, and makes that the root of the server. */
async function unpackImage(folder: string): Promise<Installed> {
  const layout = join(folder, "layout");
  const root = join(folder, "root");
  for (const each of [layout, root]) mkdirSync(each);
  await runCommand("tar", ["--extract", "--file", IMAGE_PATH], { folder: layout });
  const read = ({ digest }: { readonly digest: string }) =>
    JSON.parse(readFileSync(join(layout, "blobs", ...digest.split(":")), "utf8"));
  const index = read(JSON.parse(readFileSync(join(layout, "index.json"), "utf8")).manifests[0]);
  for (const { digest } of read(index.manifests[0]).layers) {
    const layer = join(layout, "blobs", ...digest.split(":"));
    await runCommand("tar", ["--extract", "--same-permissions", "--file", layer], { folder: root });
  }
  return {
    command: [...enterRoot(root, HERE), "/usr/local/bin/stet"],
    root,
    remove: async () => {
      for (const each of [layout, root]) rmSync(each, { recursive: true });
    },
  };
}

const SERVICE = `import { ingest } from "stet/client";
import { type ServedEndpoint, serveGrpc } from "stet/endpoint";

const served: ServedEndpoint = await serveGrpc(async () => new Response("{}"), { port: 0 });
await ingest({ to: "localhost:1", producer: "p", records: [], signal: AbortSignal.abort() }).catch(
  () => served.close(),
);
console.log(served.port > 0);
`;

/** Types have to be right for the strictest, and the code has to run on the Node that is there. */
async function compileService(folder: string): Promise<void> {
  writeFileSync(join(folder, "service.ts"), SERVICE);
  const modules = join(ROOT, "node_modules");
  const compiler = join(modules, "typescript", "bin", "tsc");
  const words = [
    "--strict",
    "--module",
    "nodenext",
    "--target",
    "es2024",
    "--exactOptionalPropertyTypes",
  ];
  const types = ["--types", "node", "--typeRoots", join(modules, "@types")];
  const output = ["--outDir", "compiled", "service.ts"];
  await runCommand(process.execPath, [compiler, ...words, ...types, ...output], { folder });
  const said = await runCommand("node", [join("compiled", "service.js")], { folder });
  rmSync(join(folder, "compiled"), { recursive: true });
  if (said !== "true\n") throw new Error(`a service that imports stet/endpoint says ${said}`);
}
