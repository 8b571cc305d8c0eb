/**
 * Scans descriptor sets without decoding them. The set of a whole repository has many megabytes,
 * and one service needs only a few of its files, so those are selected first.
 */
import { ByteReader } from "#base/byte-reader";

/** Field numbers in `FileDescriptorProto`. */
const NAME = 1;
const PACKAGE = 2;
const DEPENDENCY = 3;
const SERVICE = 6;
const SOURCE_INFO = 9;
/** The field `file` of `FileDescriptorSet`. */
const FILE_TAG = 0x0a;
const WIRE_LENGTH = 2;

export interface RawDescriptorFile {
  readonly name: string;
  readonly dependencies: readonly string[];
  /** Full names of the protobuf services that the file declares. */
  readonly services: readonly string[];
  /** The encoded file, without its source code info. */
  readonly bytes: Uint8Array;
}

/**
 * Splits a `FileDescriptorSet` into its files.
 *
 * @throws WireFormatError if the bytes are malformed
 */
export function readRawDescriptorFiles(set: Uint8Array): readonly RawDescriptorFile[] {
  const reader = new ByteReader(set);
  const files: RawDescriptorFile[] = [];
  while (reader.position < set.length) {
    const tag = reader.readVarint();
    if (tag === FILE_TAG) files.push(readRawFile(reader.readBytes()));
    else reader.skip(tag);
  }
  return files;
}

function readRawFile(file: Uint8Array): RawDescriptorFile {
  const reader = new ByteReader(file);
  const kept: Uint8Array[] = [];
  const dependencies: string[] = [];
  const services: string[] = [];
  let name = "";
  let packageName = "";
  while (reader.position < file.length) {
    const start = reader.position;
    const tag = reader.readVarint();
    const number = tag >>> 3;
    if ((tag & 7) !== WIRE_LENGTH) reader.skip(tag);
    else if (number === NAME) name = reader.readString();
    else if (number === PACKAGE) packageName = reader.readString();
    else if (number === DEPENDENCY) dependencies.push(reader.readString());
    else if (number === SERVICE) services.push(readName(reader.readBytes()));
    else reader.readBytes();
    if (number !== SOURCE_INFO) kept.push(file.subarray(start, reader.position));
  }
  const prefix = packageName === "" ? "" : `${packageName}.`;
  return {
    name,
    dependencies,
    services: services.map((service) => `${prefix}${service}`),
    bytes: Buffer.concat(kept),
  };
}

/** Reads the name of a declaration, which is its field 1. */
function readName(declaration: Uint8Array): string {
  const reader = new ByteReader(declaration);
  while (reader.position < declaration.length) {
    const tag = reader.readVarint();
    if (tag >>> 3 === NAME) return reader.readString();
    reader.skip(tag);
  }
  return "";
}

/**
 * Returns files with all their imports, imports first, and the names of the imports that are
 * missing.
 */
export function collectFilesWithImports(
  all: readonly RawDescriptorFile[],
  starts: readonly RawDescriptorFile[],
): { readonly files: readonly RawDescriptorFile[]; readonly missing: readonly string[] } {
  const byName = new Map(all.map((file) => [file.name, file]));
  const files: RawDescriptorFile[] = [];
  const missing: string[] = [];
  const seen = new Set<string>();
  const visit = (name: string): void => {
    if (seen.has(name)) return;
    seen.add(name);
    const file = byName.get(name);
    if (file === undefined) {
      missing.push(name);
      return;
    }
    for (const imported of file.dependencies) visit(imported);
    files.push(file);
  };
  for (const { name } of starts) visit(name);
  return { files, missing };
}
