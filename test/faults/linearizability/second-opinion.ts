/** The checks that `--porcupine` adds to a run. */
import { checkHistory } from "./checker.ts";
import type { History } from "./history.ts";
import { plantInto } from "./plant.ts";

export interface Check {
  readonly holds: boolean;
  readonly text: string;
}

/**
 * Porcupine must accept every history, and both checkers must reject one of them once it has a
 * stale read. A search that was given up counts as neither.
 */
export function checkWithPorcupine(
  histories: readonly History[],
  porcupine: (histories: readonly History[]) => readonly string[],
): readonly Check[] {
  const results = porcupine(histories);
  const problems = histories.flatMap(({ kind, key }, index) =>
    results[index] === "Ok" ? [] : [`\n  ${kind} ${key}: ${results[index] ?? "no result"}`],
  );
  const accepted = `${histories.length - problems.length} of ${histories.length} objects`;
  const planted = plantInto(histories, "stale-read").filter(
    (history, index) => history !== histories[index],
  );
  const [ours] = planted.map((history) => checkHistory(history).kind);
  const [theirs] = porcupine(planted);
  const defect = `a stale read planted in ${planted[0]?.key}`;
  return [
    { holds: problems.length === 0, text: `Porcupine accepts ${accepted}${problems.join("")}` },
    { holds: ours === "violation", text: `our checker must reject ${defect}: ${ours}` },
    { holds: theirs === "Illegal", text: `Porcupine must reject ${defect}: ${theirs}` },
  ];
}
