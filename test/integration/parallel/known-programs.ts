/** Small programs for cases that random ones seldom reach. The first seeds run them in each mode. */
import type { Part, Program } from "./program.ts";

type Options = Partial<Omit<Part, "kind" | "children">>;

let ids = 1;
const part = (kind: Part["kind"], options: Options = {}, ...children: Part[]): Part => ({
  kind,
  id: ++ids,
  style: 0,
  ...options,
  children,
});
const step = (options?: Options) => part("step", options);
const race = (...children: Part[]) => part("race", {}, ...children);
const ROOT = { id: 1 };
/** Such a step runs until the handler has ended. */
const TO_THE_END = { heldFor: ROOT.id, amount: 100 };
const LIMITED = { hasLimit: true } as const;

const ROOTS: readonly Part[] = [
  // A suspension and a retry pass through a `TaskGroup`.
  part("all", { ...ROOT, style: 2 }, step(), step({ fails: "once" })),
  // The end waits for the loser of a race, which needs the permit of a step that nothing awaits.
  part(
    "race",
    ROOT,
    step({ ...LIMITED, ...TO_THE_END }),
    part("sequence", {}, part("sleep", { amount: 20 }), race(step(), step(LIMITED))),
  ),
  // That loser waits for its permit behind a step that has run out of time.
  part(
    "allSettled",
    ROOT,
    race(step({ ...LIMITED, ...TO_THE_END }), step({ ...LIMITED, timeoutMs: 1 }), step(LIMITED)),
    step({ amount: 60 }),
  ),
  // A branch gives a step a timeout just after the handler has ended, while that loser runs.
  part(
    "sequence",
    ROOT,
    race(step(), step(TO_THE_END)),
    race(
      step({ fails: "terminally" }),
      part(
        "sequence",
        {},
        step({ amount: 60 }),
        part("helper", { amount: 40 }, step({ timeoutMs: 1 })),
      ),
    ),
  ),
];

export const KNOWN_PROGRAMS: readonly Program[] = ROOTS.map((root) => ({
  root,
  cancelAt: [],
  failsOnce: false,
  killAt: 2,
}));
