/** Serves the files of contracts for gRPC reflection. */
import { type DescFile, type FileRegistry, toBinary } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";

/** Finds files by name, or by something that they declare. */
export class FileDescriptorLookup {
  readonly #registry: FileRegistry;

  constructor(registry: FileRegistry) {
    this.#registry = registry;
  }

  /** Returns a file as a serialized `FileDescriptorProto`. */
  byName(name: string): Uint8Array | undefined {
    const file = this.#registry.getFile(name);
    return file === undefined ? undefined : encode(file);
  }

  /**
   * Returns the file that declares a service, message, method, field or value, together with its
   * imports. The imports are included because another contract may have different files with the
   * same names.
   */
  bySymbol(symbol: string): readonly Uint8Array[] | undefined {
    const start = this.#fileOf(symbol);
    if (start === undefined) return undefined;
    const found = new Set([start]);
    for (const file of found) for (const imported of file.dependencies) found.add(imported);
    return [...found].map(encode);
  }

  #fileOf(symbol: string): DescFile | undefined {
    const outer = symbol.slice(0, Math.max(symbol.lastIndexOf("."), 0));
    for (const file of this.#registry.files) {
      for (const type of nestedTypes(file)) {
        if (type.typeName === symbol || type.typeName === outer) return file;
      }
    }
    return undefined;
  }
}

function encode(file: DescFile): Uint8Array {
  return toBinary(FileDescriptorProtoSchema, file.proto);
}
