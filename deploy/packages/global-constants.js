/**
 * Lets V8 treat the constants and classes of our modules as constant.
 *
 * esbuild evaluates a module at its first import, so it turns each constant into a variable of the
 * script's function, and assigns it later. Optimized code must then load and check it at each use.
 * V8 does notice that a global variable is assigned only once, and embeds its value. That saves a
 * twentieth of what a call costs.
 */

/** Matches the variables that esbuild declares before the function which evaluates a module. */
const DECLARED = /(?<=var |\}\),)(?:[\w$]+,)+(?=init_[\w$]+=__esm\(\{"(?:src|cluster)\/)/g;
/** Packages look for these names to find out where they run. */
const PROBED = new Set(
  "window document self location module exports require define Bare Bun Deno Pear".split(" "),
);
const SOURCE_MAP_LINE = "//# sourceMappingURL=";

/**
 * Moves the variables of our modules out of the script's function. Every other character keeps its
 * line and column, so the source map stays valid.
 */
export function makeConstantsGlobal(script) {
  const moved = [];
  const move = (declaration, name) => {
    if (name in globalThis || PROBED.has(name)) return declaration;
    moved.push(name);
    return " ".repeat(declaration.length);
  };
  const text = script.replaceAll(DECLARED, (list) => list.replaceAll(/([\w$]+),/g, move));
  const end = text.lastIndexOf(SOURCE_MAP_LINE);
  if (moved.length === 0 || end < 0) {
    throw new Error("The output of esbuild has a new form; adapt global-constants.js to it");
  }
  return `${text.slice(0, end)};var ${moved.join(",")};\n${text.slice(end)}`;
}
