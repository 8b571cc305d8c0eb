/**
 * Finds the copy of the SDK that has created a service. Only that copy can serve it, and a project
 * may have several: for `import` and for `require`, in each package of a monorepo, and beside a
 * linked Stet.
 */
import { existsSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as Sdk from "@restatedev/restate-sdk/fetch";
import type * as Clients from "@restatedev/restate-sdk-clients";
import type { EndpointOptions } from "./api.ts";

type SdkModule = typeof Sdk;
type Service = EndpointOptions["services"][number];

export interface SdkCopy {
  readonly sdk: SdkModule;
  /** The folder of the copy's package, or undefined for the copy that Stet itself imports. */
  readonly folder: string | undefined;
  readonly isRequired: boolean;
  readonly services: Service[];
}

const SDK = "@restatedev/restate-sdk";
const SDK_FETCH = `${SDK}/fetch`;
export const SDK_CLIENTS_PACKAGE = "@restatedev/restate-sdk-clients";

/**
 * Groups services by the copy of the SDK that has created them.
 *
 * @throws Error if the SDK of a service is not found
 */
export async function findSdks(services: readonly Service[]): Promise<readonly SdkCopy[]> {
  const copies: SdkCopy[] = [];
  for (const service of services) {
    const known = copies.find(({ sdk }) => hasMade(sdk, service));
    if (known === undefined) copies.push({ ...(await findSdk(service)), services: [service] });
    else known.services.push(service);
  }
  return copies;
}

/**
 * Loads the SDK's clients package. Prefers the project's copy, since clients recognise only the
 * `rpc.opts` of their own copy.
 */
export async function loadSdkClientsPackage(
  copies: readonly SdkCopy[],
): Promise<typeof Clients | undefined> {
  const isLinked = copies.some(({ folder }) => folder !== undefined);
  const own = () => import(SDK_CLIENTS_PACKAGE).catch(() => undefined);
  const found = isLinked ? undefined : await own();
  if (found !== undefined) return found;
  const startFolders = [...copies.flatMap(({ folder }) => folder ?? []), process.cwd()];
  const folder = startFolders
    .flatMap(foldersAbove)
    .map((above) => join(above, "node_modules", SDK_CLIENTS_PACKAGE))
    .find((each) => manifestOf(each) !== undefined);
  // Tolerate a missing clients package, since `stet test-server` cannot import packages and needs
  // no clients.
  return folder === undefined ? own() : importFrom<typeof Clients>(folder, ".").catch(own);
}

async function findSdk(service: Service): Promise<Omit<SdkCopy, "services">> {
  const own = await import(SDK_FETCH).catch(() => undefined);
  if (own !== undefined && hasMade(own, service)) {
    return { sdk: own, folder: undefined, isRequired: false };
  }
  const file = findMaker(service) ?? "";
  const folder = foldersAbove(file).find((each) => manifestOf(each)?.name === SDK);
  if (folder !== undefined) {
    const isRequired = file.endsWith(".cjs") || manifestOf(folder)?.type !== "module";
    const sdk: SdkModule = isRequired
      ? createRequire(file)(SDK_FETCH)
      : await importFrom(folder, "./fetch");
    if (hasMade(sdk, service)) return { sdk, folder, isRequired };
  }
  throw new Error(
    `The SDK that has made the service ${service.name} is not found. Install it with ` +
      `\`npm install ${SDK}\`, and leave it out of the bundle if the services are bundled`,
  );
}

/**
 * Returns whether a service's handlers carry the symbol with which this copy of the SDK marks them.
 */
function hasMade(sdk: SdkModule, service: Service): boolean {
  const own = handlersOf(sdk.service({ name: "x", handlers: { x: async () => undefined } }));
  const marks = own.flatMap(Object.getOwnPropertySymbols);
  // Let values without any symbol pass: they are not handlers, and the SDK reports that error
  // itself.
  return handlersOf(service).every((handler) => {
    const found = Object.getOwnPropertySymbols(handler);
    return found.length === 0 || found.some((mark) => marks.includes(mark));
  });
}

function handlersOf(definition: object): readonly object[] {
  const { service, object, workflow } = definition as Record<string, object | undefined>;
  return Object.values(service ?? object ?? workflow ?? {});
}

/**
 * Returns the path of the SDK file that has wrapped a service's handlers. No API exposes the path,
 * so this makes the wrapper call a stub, and reads the stub's caller from the stack trace.
 */
function findMaker(service: Service): string | undefined {
  const wrapper = handlersOf(service)
    .flatMap((each) => Object.getOwnPropertySymbols(each).map((mark) => Reflect.get(each, mark)))
    .find((marked) => typeof marked?.bindInstance === "function");
  let file: string | undefined;
  const bind = (): void => {
    const { prepareStackTrace } = Error;
    try {
      Error.prepareStackTrace = (_, sites) => sites[0]?.getFileName();
      const trace: { stack?: string } = {};
      Error.captureStackTrace(trace, bind);
      file = trace.stack ?? undefined;
    } finally {
      Error.prepareStackTrace = prepareStackTrace;
    }
  };
  wrapper?.bindInstance.call({ handler: { bind } });
  return file?.startsWith("file:") === true ? fileURLToPath(file) : file;
}

type Export = string | { readonly [condition: string]: Export | undefined };

interface Manifest {
  readonly name?: string;
  readonly type?: string;
  readonly exports?: Readonly<Record<string, Export>>;
}

function manifestOf(folder: string): Manifest | undefined {
  const path = join(folder, "package.json");
  return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : undefined;
}

/**
 * Imports from a package's folder. It reads `exports` itself, since Node resolves `import` only
 * relative to the importing module.
 */
function importFrom<T>(folder: string, subpath: string): Promise<T> {
  let entry = manifestOf(folder)?.exports?.[subpath];
  while (typeof entry === "object") entry = entry["import"] ?? entry["default"];
  return import(pathToFileURL(join(folder, entry ?? subpath)).href);
}

/** Returns a path followed by all its ancestors. */
function foldersAbove(path: string): readonly string[] {
  return dirname(path) === path ? [path] : [path, ...foldersAbove(dirname(path))];
}
