// Becomes `stet.mjs` and `query-worker.mjs` in `.build`. Each runs its code, which is one script,
// with what V8 has compiled of it in an earlier run. Compiling is the slowest part of a start.
//
// What was compiled lies beside the build, for the Node that did it. It counts only for the very
// text that it was made of; V8 itself refuses what was made under other flags. Whoever may not
// write there compiles with each start. Nodes, commands and the query process have a file each,
// since a smaller one loads faster. The first run of each kind adds what it has compiled.
const fs = process.getBuiltinModule("node:fs");
const { createRequire } = process.getBuiltinModule("node:module");
const { Script } = process.getBuiltinModule("node:vm");
const { crc32 } = process.getBuiltinModule("node:zlib");

/** Checksums of the code and of what was compiled of it, and a bit for each kind of run in it. */
const HEADER_BYTES = 16;
const filename = import.meta.filename.replace(/\.mjs$/, "-code.mjs");
const [name, KINDS] = chooseFile();
const compiledFile = `${import.meta.dirname}/${name}-${process.version}-${process.arch}`;

let { script, codeSum, keptKinds } = compile();

script.runInThisContext()(import.meta.url, createRequire(import.meta.url), keepCompiled);

/** Names the file of compiled code for this run, and the kinds of runs that add to it. */
function chooseFile() {
  if (filename.endsWith("worker-code.mjs")) return ["compiled-queries", ["query"]];
  if (["server", "dev", "test-server"].includes(process.argv[2])) return ["compiled", ["node"]];
  return ["compiled-commands", ["help", "command", "node-port-command"]];
}

/** The bytes of the code are a local variable, since they would keep 10 MB for the whole run. */
function compile() {
  const code = fs.readFileSync(filename);
  const codeSum = crc32(code);
  const found = readCompiled(codeSum);
  const script = new Script(code.latin1Slice(), { filename, cachedData: found?.compiled });
  return { script, codeSum, keptKinds: script.cachedDataRejected === false ? found.kinds : 0 };
}

function readCompiled(codeSum) {
  try {
    const file = fs.readFileSync(compiledFile);
    const compiled = file.subarray(HEADER_BYTES);
    const isWhole = file.readUInt32LE(0) === codeSum && file.readUInt32LE(4) === crc32(compiled);
    return isWhole ? { compiled, kinds: file.readUInt32LE(8) } : undefined;
  } catch {
    return undefined;
  }
}

/** Keeps what has been compiled so far for the next start, unless a run of this kind has. */
function keepCompiled(kind) {
  const kinds = keptKinds | (1 << KINDS.indexOf(kind));
  if (!KINDS.includes(kind) || kinds === keptKinds) return;
  keptKinds = kinds;
  const unfinished = `${compiledFile}.${process.pid}`;
  try {
    // Fails before the work is done where nothing may be written.
    fs.writeFileSync(unfinished, "");
  } catch {
    return;
  }
  try {
    const compiled = script.createCachedData();
    const header = Buffer.alloc(HEADER_BYTES);
    header.writeUInt32LE(codeSum, 0);
    header.writeUInt32LE(crc32(compiled), 4);
    header.writeUInt32LE(kinds, 8);
    fs.writeFileSync(unfinished, Buffer.concat([header, compiled]));
    fs.renameSync(unfinished, compiledFile);
  } catch {
    fs.rmSync(unfinished, { force: true });
  }
}
