import {
  DirectoryLogDisk,
  type DiskCallback,
  type LogFile,
  type PreallocationRequest,
} from "../../../../cluster/log-store/log-disk.ts";

/** Fails the writes of log files as told, and counts what is read from them. */
export class FaultyDisk extends DirectoryLogDisk {
  writeError: string | undefined;
  largestFileBytes = Number.POSITIVE_INFINITY;
  readCount = 0;
  /** Sizes of the files that were to be filled with zeros. */
  readonly preallocated: number[] = [];

  override open(name: string): LogFile {
    const file = super.open(name);
    const write = file.write.bind(file);
    file.write = (bytes, position, callback) => {
      if (this.writeError === undefined) return write(bytes, position, callback);
      setImmediate(callback, injected(this.writeError));
    };
    const read = file.read.bind(file);
    file.read = (position, length) => {
      this.readCount++;
      return read(position, length);
    };
    return file;
  }

  override preallocate(request: PreallocationRequest, callback: DiskCallback): void {
    this.preallocated.push(request.bytes);
    if (request.bytes <= this.largestFileBytes) super.preallocate(request, callback);
    else setImmediate(callback, injected("ENOSPC"));
  }
}

function injected(code: string): Error {
  return Object.assign(new Error("Injected"), { code });
}
