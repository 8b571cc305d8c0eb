// Remembers which defects each test file reaches, and how long it takes.
import { hash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { UsageError } from "#fixtures/usage-error";

interface Measurement {
  /** The name of the file that lists all defects which had a switch in that run. */
  readonly switches: string;
  /** The ids of defects, with spaces between them. */
  readonly reached: string;
  readonly seconds: number;
}

const digest = (text: string): string => hash("sha1", text).slice(0, 16);

/** Each measurement is a file named by content, so several checkouts can share the folder. */
export class CoverageMap {
  readonly #folder: string;
  readonly #ids: readonly string[];
  readonly #switches: string;
  readonly #lists = new Map<string, ReadonlySet<string>>();
  readonly #tests = new Map<string, { key: string; measurements: Measurement[] }>();

  /** `tests` has the text of each test file, and `ids` the defects that have a switch now. */
  constructor(folder: string, tests: ReadonlyMap<string, string>, ids: readonly string[]) {
    this.#folder = folder;
    this.#ids = ids;
    this.#switches = digest(ids.join(" "));
    mkdirSync(folder, { recursive: true });
    this.#write(this.#switches, ids);
    const names = Map.groupBy(readdirSync(folder), (name) => name.split("-")[0]);
    for (const [file, text] of tests) {
      const key = digest(file + text);
      const measurements = (names.get(key) ?? []).map((name) => this.#read<Measurement>(name));
      this.#tests.set(file, { key, measurements });
    }
  }

  /** Returns undefined if the test file has never run with a switch for this defect. */
  reaches(file: string, id: string): boolean | undefined {
    const all = this.#tests.get(file)?.measurements ?? [];
    const relevant = all.filter(({ switches }) => this.#list(switches).has(id));
    return relevant.length === 0 ? undefined : relevant.some(({ reached }) => reached.includes(id));
  }

  hasMeasured(file: string, defects: readonly { readonly id: string }[]): boolean {
    const all = this.#tests.get(file)?.measurements ?? [];
    const lists = all.map(({ switches }) => this.#list(switches));
    return defects.every(({ id }) => lists.some((list) => list.has(id)));
  }

  seconds(file: string): number | undefined {
    const all = this.#tests.get(file)?.measurements ?? [];
    return all.length === 0 ? undefined : Math.min(...all.map(({ seconds }) => seconds));
  }

  /** Adds to what earlier runs reached, since a defect or chance can change a test's path. */
  record(file: string, seconds: number, indexes: ReadonlySet<number>): void {
    const test = this.#tests.get(file);
    if (test === undefined) return;
    const old = test.measurements.find(({ switches }) => switches === this.#switches);
    const ids = new Set(old?.reached.split(" "));
    for (const index of indexes) ids.add(this.#ids[index] ?? "");
    const measurement = {
      switches: this.#switches,
      reached: [...ids].join(" "),
      seconds: Math.min(seconds, old?.seconds ?? Infinity),
    };
    test.measurements = [...test.measurements.filter((each) => each !== old), measurement];
    this.#write(`${test.key}-${this.#switches}`, measurement);
  }

  #list(name: string): ReadonlySet<string> {
    const list = this.#lists.get(name) ?? new Set(this.#read<string[]>(name));
    this.#lists.set(name, list);
    return list;
  }

  #read<T>(name: string): T {
    try {
      return JSON.parse(readFileSync(join(this.#folder, name), "utf8"));
    } catch (error) {
      throw new UsageError(`Cannot read ${name} (${error}). Delete the map, ${this.#folder}.`);
    }
  }

  #write(name: string, value: unknown): void {
    const draft = join(this.#folder, `draft-${process.pid}`);
    writeFileSync(draft, JSON.stringify(value));
    renameSync(draft, join(this.#folder, name));
  }
}
