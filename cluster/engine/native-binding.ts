import { createRequire } from "node:module";

/**
 * Loads the untyped binding of RocksDB.
 *
 * @throws Error that says what to install if the machine lacks a library that it is linked against
 */
export function loadRocksDbBinding(): unknown {
  try {
    return createRequire(import.meta.url)("rocksdb-native");
  } catch (error) {
    throw explainMissingLibrary(error) ?? error;
  }
}

const MISSING = /^(lib[\w+.-]+?\.so[.\d]*): cannot open shared object file/;
/**
 * Maps each shared library that RocksDB needs to its Debian and Ubuntu package. Minimal container
 * images lack these libraries.
 */
const PACKAGES: Readonly<Record<string, string>> = {
  "libatomic.so.1": "libatomic1",
  "libstdc++.so.6": "libstdc++6",
};

/**
 * Turns an error about a missing shared library into one that says what to install. Returns
 * undefined for any other error.
 */
export function explainMissingLibrary(error: unknown): Error | undefined {
  if (!(error instanceof Error)) return undefined;
  const library = MISSING.exec(error.message)?.[1];
  if (library === undefined) return explainMissingLibrary(error.cause);
  const name = PACKAGES[library];
  const advice =
    name === undefined ? "Install it" : `On Debian and Ubuntu: apt-get install ${name}`;
  return new Error(`The storage engine needs ${library}, which is not installed. ${advice}`);
}
