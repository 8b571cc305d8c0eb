// Becomes `.build/stet.mjs`: runs the code of the build, which is one script, with what V8 has
// compiled of it in an earlier run. To parse and compile it takes longer than all else at a start.
//
// What was compiled lies beside the build, for the Node that did it. It counts only for the very
// text that it was made of; V8 itself refuses what was made under other flags. Whoever may not
// write there compiles with each start. Nodes have one file, and commands a smaller one, which is
// faster to load. The first run of each kind adds to its file what it has compiled.
const fs = process.getBuiltinModule("node:fs");
const { createRequire } = process.getBuiltinModule("node:module");
const { Script } = process.getBuiltinModule("node:vm");
const { crc32 } = process.getBuiltinModule("node:zlib");

/** Checksums of the code and of what was compiled of it, and a bit for each kind of run in it. */
const HEADER_BYTES = 16;
const isNode = ["server", "dev", "test-server"].includes(process.argv[2]);
const KINDS = isNode ? ["node"] : ["help", "command", "node-port-command"];

const filename = `${import.meta.dirname}/stet-code.mjs`;
const name = isNode ? "compiled" : "compiled-commands";
const compiledFile = `${import.meta.dirname}/${name}-${process.version}-${process.arch}`;

const code = fs.readFileSync(filename);
const codeSum = crc32(code);
let { script, keptKinds } = compile(readCompiled());

script.runInThisContext()(import.meta.url, createRequire(import.meta.url), keepCompiled);

function compile(found) {
  const script = new Script(code.latin1Slice(), { filename, cachedData: found?.compiled });
  return { script, keptKinds: script.cachedDataRejected === false ? found.kinds : 0 };
}

function readCompiled() {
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
