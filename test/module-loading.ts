// Removes work that Vitest adds to each import. Each `setup.ts` loads this once per worker.
import { type ResolveFnOutput, registerHooks, setSourceMapsSupport } from "node:module";

const OWN_SOURCES = ["src", "cluster", "test"].map(
  (folder) => new URL(`../${folder}/`, import.meta.url).href,
);
const RELATIVE_SOURCE = /^\.\.?\/.*\.ts$/;
const TIME_STAMP = /\?vitest=\d+$/;

const resolved = new Map<string, ResolveFnOutput>();
/** How often Vitest has loaded each test file and setup file. */
const loads = new Map<string, number>();

// Stripping types keeps lines and columns, so our stack traces need no source maps.
setSourceMapsSupport(false);

registerHooks({
  // Vitest resolves every import again and reports it to its main process, for watch mode.
  // Here it sees only a few of them, so watch mode would miss dependent files.
  resolve(specifier, context, next) {
    const { parentURL = "", conditions } = context;
    if (!OWN_SOURCES.some((folder) => parentURL.startsWith(folder))) {
      return withStableUrl(next(specifier, context));
    }
    // Such a path names its file exactly, so Node need not search the disk for it.
    if (RELATIVE_SOURCE.test(specifier)) {
      return { url: new URL(specifier, parentURL).href, shortCircuit: true };
    }
    const from = specifier.startsWith("#") ? "" : parentURL.slice(0, parentURL.lastIndexOf("/"));
    const key = `${specifier} ${from} ${[...conditions]}`;
    const result = resolved.get(key) ?? { ...next(specifier, context), shortCircuit: true };
    resolved.set(key, result);
    return result;
  },
});

/**
 * Vitest adds the time to a URL to load the file again. Node's compile cache is keyed by URL, so it
 * would miss and grow in every run. A counter has the same effect, and repeats between runs.
 */
function withStableUrl(result: ResolveFnOutput): ResolveFnOutput {
  const file = result.url.replace(TIME_STAMP, "");
  if (file === result.url) return result;
  const count = (loads.get(file) ?? 0) + 1;
  loads.set(file, count);
  return { ...result, url: `${file}?vitest=${count}` };
}
