/**
 * The flags of V8 under which a node and its query process run. They do not start with them, since
 * V8 refuses code that was compiled under other flags. That includes what Node brings along for its
 * own modules, which each start would compile again.
 */
import { setFlagsFromString } from "node:v8";

const FLAGS: readonly (readonly [usual: string, tuned: string])[] = [
  // A call passes through hundreds of small functions, and costs up to a tenth less with these.
  ["--max-inlined-bytecode-size=460", "--max-inlined-bytecode-size=920"],
  ["--max-inlined-bytecode-size-cumulative=920", "--max-inlined-bytecode-size-cumulative=1840"],
  // By itself, V8 collects a small heap every 15 MB, and lets a large one grow fourfold.
  ["--heap-growing-percent=0", "--heap-growing-percent=100"],
  // Few young objects survive, so further threads would mostly wait for each other.
  ["--parallel-scavenge", "--no-parallel-scavenge"],
  // After one burst, V8 would take the objects of all later calls for long-lived.
  ["--allocation-site-pretenuring", "--no-allocation-site-pretenuring"],
];

/** Call this when the process has loaded what it needs. */
export function tuneV8(): void {
  for (const [, tuned] of FLAGS) setFlagsFromString(tuned);
}

/** Does something after `tuneV8` under the flags with which a process starts. */
export function withUsualFlags(act: () => void): void {
  for (const [usual] of FLAGS) setFlagsFromString(usual);
  try {
    act();
  } finally {
    tuneV8();
  }
}
