/** What the sources of a revision offer to programs, as facts that can be compared. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Command, Option } from "commander";

/** Items by subject, such as `--json` of `stet nodes list`. No item contains a space. */
export type Offers = Map<string, Set<string>>;

/** Marks a flag that must be given: the one kind of item of which more is worse. */
export const REQUIRED = "required:";
/** Marks an abbreviation, or a whole name. */
export const CALLED = "~";
/** Counts of parameters that are recorded for a command that takes any number. */
const PARAMETERS_MAX = 3;

type Add = (subject: string, ...items: readonly string[]) => void;
type Expand = (program: Command, words: readonly string[]) => string[];

/** Reads the checkout in a folder, from which the packages must be found. */
export async function readOffers(root: string): Promise<Offers> {
  const offers: Offers = new Map();
  const add: Add = (subject, ...items) => {
    offers.set(subject, new Set([...(offers.get(subject) ?? []), ...items]));
  };
  const load = (path: string) => import(sourceOf(root, path));

  const { createProgram } = await load("cli/program.ts");
  const { expandAbbreviations: expand } = await load("cli/operator/abbreviations.ts");
  // Commands are looked at and not run.
  const program = createProgram({ version: "", operators: { variables: {} } });
  addCommand(program, [], { add, expand, program });

  const { KNOWN_KEYS } = await load("platform/config/schema.ts");
  const { IGNORED_KEYS, RENAMED_KEYS } = await load("platform/config/foreign-keys.ts");
  const { WELL_KNOWN_VARIABLES = new Map() } = await load("platform/config/layers.ts");
  for (const { key, accepted = "" } of KNOWN_KEYS.values()) {
    const choices = /^(?:one of|only) (.*)/.exec(accepted)?.[1]?.split(", ") ?? [];
    add("settings", key, ...choices.map((word) => `${key}=${word}`));
  }
  add("settings", ...RENAMED_KEYS.keys(), ...WELL_KNOWN_VARIABLES.keys());
  for (const { keys } of IGNORED_KEYS) add("ignored settings", ...keys);

  for (const { method, path } of (await load("api/admin/routes/all-routes.ts")).ALL_ROUTES) {
    add(`admin API ${method}`, path.replaceAll(/\{[^}]*\}/g, "{}"));
  }
  const { RESTATE_ROUTES } = await load("api/ingress/http/restate-routes.ts");
  add("ingress /restate/", ...RESTATE_ROUTES.keys());

  addExports(root, add);
  addLibraryExports(root, add);
  return offers;
}

function addCommand(
  command: Command,
  path: readonly string[],
  context: { readonly add: Add; readonly expand: Expand; readonly program: Command },
): void {
  // It took any words, only to say that it does not work yet.
  if (command.description().startsWith("refused:")) return;
  const subject = ["stet", ...path].join(" ");
  const { commands, options, registeredArguments: parameters } = command;
  const least = parameters.filter(({ required }) => required).length;
  // A list that becomes optional still takes as many values as before.
  const most = parameters.length + (parameters.at(-1)?.variadic ? PARAMETERS_MAX : 0);
  for (let count = least; count <= most; count++) context.add(subject, `parameters:${count}`);
  context.add(subject, ...options.flatMap(formsOf));
  // What follows an abbreviation may decide what it means.
  const next = commands.length > 0 || least > 0 ? ["word"] : [];
  for (const name of path.length === 0 ? [] : [command.name(), ...command.aliases()]) {
    for (let length = 1; length <= name.length; length++) {
      const short = name.slice(0, length);
      const meant = meaningOf([...path.slice(0, -1), short, ...next], context);
      if (meant === [...path, ...next].join(" ")) context.add(subject, CALLED + short);
    }
  }
  for (const each of commands) addCommand(each, [...path, each.name()], context);
}

function meaningOf(
  words: readonly string[],
  { expand, program }: { readonly expand: Expand; readonly program: Command },
): string | undefined {
  try {
    return expand(program, words).join(" ");
  } catch {
    return undefined; // Several commands begin like that.
  }
}

/** `--a` stands alone, `--a=*` takes any value, `--a=b` takes that one, `--a=...` takes several. */
function formsOf(option: Option): string[] {
  const { long, short, required, optional, variadic, argChoices = ["*"] } = option;
  const values = required || optional ? [...argChoices, ...(variadic ? ["..."] : [])] : [];
  const endings = [...(required ? [] : [""]), ...values.map((value) => `=${value}`)];
  const names = [long, short].filter((name) => name !== undefined);
  const isRequired = option.mandatory && option.defaultValue === undefined;
  return [
    ...names.flatMap((name) => endings.map((ending) => name + ending)),
    ...(isRequired ? [REQUIRED + long] : []),
  ];
}

/** Revisions up to 3d3df94b have the folders of all layers directly in `src`. */
function sourceOf(root: string, path: string): string {
  const inWing = join(root, "src", path);
  return existsSync(inWing) ? inWing : join(root, "src", path.replace(/^\w+\//, ""));
}

/** The names that each entry of `exports` in `package.json` has, types included. */
function addExports(root: string, add: Add): void {
  for (const entry of Object.keys(readExports(join(root, "package.json")))) {
    add("package.json", entry);
    if (!entry.endsWith(".json")) add(`exports of ${entry}`, ...namesOf(root, entry));
  }
}

/** The same for `stet-library`, and for Python's `stet`. Releases before 0.5.0 have neither. */
function addLibraryExports(root: string, add: Add): void {
  const manifest = join(root, "deploy/packages/library/manifest.json");
  if (!existsSync(manifest)) return;
  for (const [entry, targets] of Object.entries(readExports(manifest))) {
    add("stet-library", entry);
    const folder = /types\/([\w-]+)\/index/.exec(JSON.stringify(targets))?.[1];
    if (folder) add(`exports of ${join("stet-library", entry)}`, ...namesOf(root, folder));
  }
  for (const [name, exported] of readPythonExports(root)) {
    add(`exports of ${name} for Python`, ...exported);
  }
}

/** Returns `__all__` of each package of the library for Python, such as `stet.testing`. */
export function readPythonExports(root: string): [name: string, exported: string[]][] {
  const cwd = join(root, "src/libraries/python");
  return globSync("stet/**/__init__.py", { cwd })
    .sort()
    .map((path) => {
      const list = /^__all__ = \[([^\]]*)\]/m.exec(readFileSync(join(cwd, path), "utf8"))?.[1];
      if (list === undefined) throw new Error(`${path} has no __all__`);
      return [dirname(path).replaceAll("/", "."), list.match(/\w+/g) ?? []];
    });
}

function readExports(manifest: string): Readonly<Record<string, unknown>> {
  return JSON.parse(readFileSync(manifest, "utf8")).exports ?? {};
}

function namesOf(root: string, library: string): string[] {
  const text = readFileSync(sourceOf(root, join("libraries", library, "index.ts")), "utf8");
  const lists = text.replaceAll(/\/\*.*?\*\//gs, "").matchAll(/export (?:type )?\{([^}]*)\}/g);
  return [...lists].flatMap(([, list = ""]) => list.match(/\w+(?=\s*(?:,|$))/g) ?? []);
}
