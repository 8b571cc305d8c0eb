// A node that runs from the sources starts its query process from the sources too, which takes a
// second longer. Nodes within a worker get the bundled one, which is what users run.
import childProcess from "node:child_process";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { fileURLToPath } from "node:url";

const pathOf = (name: string) => fileURLToPath(new URL(`../../${name}`, import.meta.url));
const SOURCE = pathOf("src/api/introspection/queries/query-worker.ts");
const BUILT = pathOf(".build/query-worker.mjs");

childProcess.spawn = new Proxy(childProcess.spawn, {
  apply(spawn, self, [program, words, ...rest]) {
    const isQueryProcess = Array.isArray(words) && words.includes(SOURCE);
    const used = isQueryProcess ? words.with(words.indexOf(SOURCE), BUILT) : words;
    return Reflect.apply(spawn, self, [program, used, ...rest]);
  },
});
// A node lowers the priority of its query process. Here that process would also give way to the
// nodes of all other files, and take ten times as long.
os.setPriority = () => undefined;
syncBuiltinESMExports();
