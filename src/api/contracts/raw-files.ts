/**
 * Descriptor sets as bytes. A set of a whole repository has many megabytes, of which one service
 * needs little: that is found before anything is decoded.
 */
import { ByteReader } from "#base/byte-reader";

/** Fields of `FileDescriptorProto`. */
const NAME = 1;
const PACKAGE = 2;
const DEPENDENCY = 3;
const SERVICE = 6;
const SOURCE_INFO = 9;
/** The field `file` of `FileDescriptorSet`. */
const FILE_TAG = 0x0a;
const WIRE_LENGTH = 2;

export interface RawFile {
  readonly name: string;
  readonly dependencies: readonly string[];
  /** Full names of its services. */
  readonly services: readonly string[];
  /** The file without what only says where things stand in its source. */
  readonly bytes: Uint8Array;
}

/** The files of a `FileDescriptorSet`. @throws WireFormatError if it is none */
export function readRawFiles(set: Uint8Array): readonly RawFile[] {
  const reader = new ByteReader(set);
  const files: RawFile[] = [];
  while (reader.position < set.length) {
    const tag = reader.readVarint();
    if (tag === FILE_TAG) files.push(readRawFile(reader.readBytes()));
    else reader.skip(tag);
  }
  return files;
}

function readRawFile(file: Uint8Array): RawFile {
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

/** The first field of a declaration. */
function readName(declaration: Uint8Array): string {
  const reader = new ByteReader(declaration);
  while (reader.position < declaration.length) {
    const tag = reader.readVarint();
    if (tag >>> 3 === NAME) return reader.readString();
    reader.skip(tag);
  }
  return "";
}

/** Files with all that they import, the latter first, and the names of what is not there. */
export function withImports(
  all: readonly RawFile[],
  starts: readonly RawFile[],
): { readonly files: readonly RawFile[]; readonly missing: readonly string[] } {
  const byName = new Map(all.map((file) => [file.name, file]));
  const files: RawFile[] = [];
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
