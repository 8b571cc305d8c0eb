/** A step fails again and again under a permit, while another handler asks for the only slot. */
import type { Handler } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import type { Run } from "../run.ts";
import { expectEqual, perRun, playScenes, sendCall, waitFor } from "../scene.ts";

/** A pause of this length between two attempts is a backoff that frees slots. */
const LONG_BACKOFF_MS = 2_000;
/** Longer than any backoff, so that the failing step is due while the other one works. */
const WORK_MS = 4_000;

interface Input {
  readonly limit: string;
  readonly frees: boolean;
  readonly role: "holder" | "other";
}

/** What the steps under one limit have done. */
class Steps {
  isBroken = true;
  /** The times at which the step of the holder has begun. */
  readonly triesMs: number[] = [];
  /** The time at which the step of the other handler has begun. */
  otherMs: number | undefined;
}

const stepsOf = perRun(() => ({ freed: new Steps(), kept: new Steps() }));

export const FAILING_HOLDERS: Feature = {
  name: "free_on_backoff",
  oneIn: 4,
  prepare(plan) {
    plan.addRule("flaky/*", { concurrency: 1 });
    plan.addHandler("Holders", "work");
  },
  handlers: (run) => ({ "Holders/work": work(run) }),
  probe: (run) => playScenes(run, [failWithPermit(run, true), failWithPermit(run, false)]),
};

function work(run: Run): Handler {
  return async (attempt, input) => {
    const { limit, frees, role } = input as Input;
    const steps = stepsOf(run)[frees ? "freed" : "kept"];
    const target = { service: "stet.limits", handler: "acquire" };
    await attempt.value(await attempt.call(target, { limit, free_on_backoff: frees }));
    await attempt.run("work", async () => {
      if (role === "other") {
        steps.otherMs ??= run.world.nowMs;
        return run.pause(WORK_MS);
      }
      steps.triesMs.push(run.world.nowMs);
      if (steps.isBroken) attempt.fail();
    });
  };
}

async function failWithPermit(run: Run, frees: boolean): Promise<void> {
  const name = frees ? "freed" : "kept";
  const steps = stepsOf(run)[name];
  const { triesMs } = steps;
  const send = (role: Input["role"]) =>
    sendCall(run, "Holders/work", { limit: `flaky/${name}`, frees, role });
  const holder = await send("holder");
  await waitFor(run, () => triesMs.length > 0, "a handler gets a free permit");
  const other = await send("other");
  const gapsMs = () => triesMs.slice(1).map((atMs, at) => atMs - (triesMs[at] as number));
  const hasBackedOff = () => gapsMs().some((gapMs) => gapMs >= LONG_BACKOFF_MS + 100);
  if (frees) await waitFor(run, () => steps.otherMs !== undefined, "a backoff frees a permit");
  else await waitFor(run, hasBackedOff, "a step that keeps its permit is retried");
  steps.isBroken = false;
  const statuses = [(await holder.ended).status, (await other.ended).status];
  expectEqual(`The calls with a ${name} permit`, statuses, [200, 200]);
  // The retry waits for a slot that it has freed, and the other call waits for one that is kept.
  const otherMs = steps.otherMs as number;
  const later = triesMs.filter((atMs) => atMs > otherMs);
  if (frees ? later.every((atMs) => atMs >= otherMs + WORK_MS) : later.length === 0) return;
  throw new Error(`A step with a ${name} permit runs at ${later}, another from ${otherMs} on`);
}
