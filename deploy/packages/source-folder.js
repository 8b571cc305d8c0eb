import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Tools leave these behind when somebody runs the sources in place. */
const LEFTOVERS = /^(node_modules|__pycache__|\.venv|\.stet|\.\w+_cache|\.DS_Store)$/;

/**
 * Returns the contents of the files below a folder by their paths, in the order of their names.
 *
 * @returns {[string, Buffer][]}
 */
export function readSourceFolder(folder, prefix = "") {
  const entries = readdirSync(folder, { withFileTypes: true });
  return entries
    .filter(({ name }) => !LEFTOVERS.test(name))
    .sort((left, right) => (left.name < right.name ? -1 : 1))
    .flatMap((entry) => {
      const [path, name] = [join(folder, entry.name), prefix + entry.name];
      return entry.isDirectory()
        ? readSourceFolder(path, `${name}/`)
        : [[name, readFileSync(path)]];
    });
}
