import { ClusterError } from "#base/cluster-error";
import { errorMessage } from "#base/error-message";
import type { DataDirectory } from "../membership/data-directory.ts";

/** One replacement of a node's store. */
export interface StoreReplacement {
  /** The wall clock at the replacement. */
  readonly atMs: number;
  /** The error that the damaged store reported. */
  readonly cause: string;
  /** The name of the folder that holds the damaged store, until that is deleted. */
  readonly folder: string | null;
}

/** A replica whose rows could not be read, and that needs an image from another replica. */
export interface LostReplica {
  readonly group: number;
  readonly replicaId: number;
}

/** The progress of repairs, which outlasts the process. Earlier versions ignore its file. */
export interface RepairRecord {
  /** The error that the present store has reported. The next start tries to replace the store. */
  readonly damage: string | null;
  /**
   * The groups that the next start may give up if it cannot read them, since other nodes have just
   * read them. It is `all` if the node cannot run on its store, so that the start has to ask them.
   */
  readonly mayLose: readonly number[] | "all";
  /** True from the moment that the new store is complete until it has the name of the old one. */
  readonly isSwapping: boolean;
  readonly lost: readonly LostReplica[];
  /** The recent replacements, oldest first. */
  readonly replacements: readonly StoreReplacement[];
}

const FILE_NAME = "store-repair.json";
/** The node deletes these folders, so the file must not be able to name any other. */
const DAMAGED_FOLDER = /^db\.damaged-\d+$/;
const NO_REPAIR: RepairRecord = {
  damage: null,
  mayLose: [],
  isSwapping: false,
  lost: [],
  replacements: [],
};

/** Holds the `RepairRecord` of a data directory. The file exists only after a first damage. */
export class RepairRecordFile {
  readonly #directory: DataDirectory;
  #record: RepairRecord;

  /** @throws ClusterError `DATA_DIRECTORY_MISMATCH` if the file cannot be read */
  constructor(directory: DataDirectory) {
    this.#directory = directory;
    const text = directory.readText(FILE_NAME);
    this.#record = text === undefined ? NO_REPAIR : parseRecord(text, directory.path);
  }

  get record(): RepairRecord {
    return this.#record;
  }

  /** Changes the record. The change is durable on return. */
  update(change: Partial<RepairRecord>): void {
    const record = { ...this.#record, ...change };
    this.#directory.writeText(FILE_NAME, `${JSON.stringify(record, undefined, 2)}\n`);
    this.#record = record;
  }
}

type Check = (value: unknown) => boolean;

const isCount: Check = (value) => Number.isSafeInteger(value) && (value as number) >= 0;
const isText: Check = (value) => typeof value === "string";
const isFolder: Check = (value) => typeof value === "string" && DAMAGED_FOLDER.test(value);
const orNull = (check: Check) => (value: unknown) => value === null || check(value);
const listOf = (check: Check) => (value: unknown) => Array.isArray(value) && value.every(check);
const objectOf = (fields: Record<string, Check>) => (value: unknown) =>
  findInvalidField(value, fields) === undefined;

const FIELDS: Record<keyof RepairRecord, Check> = {
  damage: orNull(isText),
  mayLose: (value) => value === "all" || listOf(isCount)(value),
  isSwapping: (value) => typeof value === "boolean",
  lost: listOf(objectOf({ group: isCount, replicaId: isCount })),
  replacements: listOf(objectOf({ atMs: isCount, cause: isText, folder: orNull(isFolder) })),
};

function findInvalidField(value: unknown, fields: Record<string, Check>): string | undefined {
  const object = value as Record<string, unknown> | null;
  return Object.entries(fields).find(([name, check]) => !check(object?.[name]))?.[0];
}

function parseRecord(text: string, path: string): RepairRecord {
  try {
    // An editor may have added a byte order mark.
    const record: unknown = JSON.parse(text.replace(/^\uFEFF/, ""));
    const invalid = findInvalidField(record, FIELDS);
    if (invalid !== undefined) throw new Error(`"${invalid}" is missing or invalid`);
    return record as RepairRecord;
  } catch (error) {
    throw new ClusterError(
      "DATA_DIRECTORY_MISMATCH",
      `"${FILE_NAME}" in "${path}" cannot be read: ${errorMessage(error)}. Check the disk, and ` +
        "delete the file. If a repair was under way, start with an empty directory instead",
    );
  }
}
