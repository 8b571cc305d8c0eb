/** Finds the constants beyond which the source refuses something. */
import type { SourceFile } from "../source-files.ts";

const NAME = /(?<![\w.])(?:[A-Z\d]+_)+MAX(?:_[A-Z_]+)?\b/g;
const REFUSAL = /\bthrow\b|\b(?:\w*[rR]efus\w*|reject|require[A-Z]\w*|new \w*Error)\(/;
/** Zod refuses a request beyond `.max(…)`. */
const SCHEMA_BOUND = /(?<!Math)\.(?:max|lte)\($/;

/**
 * Returns each refusing constant as "file NAME", with the file that defines it. A constant refuses
 * if its name has `MAX`, and it bounds a Zod schema, is in a statement that refuses, or is in the
 * condition of an `if` whose next statement refuses. A bound that reaches its check only as an
 * argument or a field is not found.
 */
export function findRefusingConstants(files: readonly SourceFile[]): readonly string[] {
  const exported = new Map<string, string[]>();
  for (const { path, code } of files) {
    for (const [, name = ""] of code.matchAll(/export const ([A-Z\d_]+) =/g))
      exported.set(name, [...(exported.get(name) ?? []), path]);
  }
  const found = files.flatMap((file) =>
    [...file.code.matchAll(NAME)]
      .filter(({ index }) => refusesAt(file.code, index))
      .flatMap(([name]) => {
        const isOwn = file.code.includes(`const ${name} =`);
        return (isOwn ? [file.path] : (exported.get(name) ?? [])).map((path) => `${path} ${name}`);
      }),
  );
  return [...new Set(found)].sort();
}

function refusesAt(code: string, index: number): boolean {
  const before = code.slice(code.lastIndexOf(";", index) + 1, index);
  if (/const $|\b(?:import|export) (?:type )?\{/.test(before)) return false;
  if (SCHEMA_BOUND.test(before)) return true;
  const end = code.indexOf(";", index);
  if (REFUSAL.test(before + code.slice(index, end))) return true;
  if (!/\bif \([^\n]*$/.test(before)) return false;
  // The refusal may follow an early return, or the statement that builds its message.
  const next = /^;(?:\s*const [^;]*;)?\s*(?:throw\b|return \w*[rR]efus)/;
  return next.test(code.slice(end, end + 1_000));
}
