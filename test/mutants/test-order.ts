// Chooses the test files for a defect, with the nearest and cheapest first.
import { basename, dirname } from "node:path";
import type { CoverageMap } from "./coverage-map.ts";
import type { Defect } from "./defects.ts";

/** These times stand in for those of files that have never run. */
const USUAL_SECONDS = { unit: 0.3, simulation: 8, integration: 8 };
/** A test is this near if it imports the source file or has its name. */
const OWN = 8;
/** A test is this near if it shares two words of its path with the source file, or its folder. */
const NEAR = 2;

export function kindOf(test: string): keyof typeof USUAL_SECONDS {
  if (test.startsWith("test/integration/")) return "integration";
  return dirname(test) === "test/simulation" ? "simulation" : "unit";
}

function wordsOf(path: string): Set<string> {
  const words = path.replace(/^(src|test\/\w+)\/|\..*$/g, "").split(/[/-]/);
  return new Set(words.map((word) => word.replace(/s$/, "")));
}

function nearness(source: string, test: string, text: string): number {
  const [folder, name] = [basename(dirname(source)), basename(source, ".ts")];
  const imports = (...ends: string[]) => ends.some((end) => text.includes(end));
  return (
    wordsOf(source).intersection(wordsOf(test)).size +
    (basename(test, ".test.ts") === name ? OWN : 0) +
    (imports(`${folder}/${name}"`, `${folder}/${name}.ts"`) ? OWN : 0) +
    (imports(`#${folder}"`, `#${folder}/`, `/${folder}/`) ? NEAR : 0)
  );
}

/** `tests` has the text of each test file. The result leaves out those that miss the defect. */
export function orderTests(
  defect: Pick<Defect, "id" | "file">,
  tests: ReadonlyMap<string, string>,
  map: Pick<CoverageMap, "reaches" | "seconds">,
): string[] {
  const ranked = [...tests].flatMap(([file, text]) => {
    const reaches = map.reaches(file, defect.id);
    const isUnit = kindOf(file) === "unit";
    const namesake = basename(file, ".test.ts") === basename(defect.file, ".ts");
    // Code that runs once per process counts only for the first file, so the map may miss it.
    if (reaches === false && !(isUnit && namesake)) return [];
    const near = nearness(defect.file, file, text);
    const seconds = map.seconds(file) ?? USUAL_SECONDS[kindOf(file)];
    const stages = [isUnit && (reaches || near >= NEAR), reaches || near >= OWN, isUnit, true];
    return [{ file, stage: stages.indexOf(true), cost: (seconds + 0.2) / (1 + near) ** 2 }];
  });
  ranked.sort((left, right) => left.stage - right.stage || left.cost - right.cost);
  return ranked.map(({ file }) => file);
}
