/** Jobs with `retry` and `onFailure` fail for good during the faults. Their runs are counted. */
import * as stet from "#libraries/handlers/index";
import { TRAFFIC_MS } from "../plan.ts";
import type { Run } from "../run.ts";
import { expectEqual, perRun, post } from "../scene.ts";

const ATTEMPTS = 3;
/** Each job's key names the place at which it fails. */
const PLACES = ["code", "step", "replay"];

/** What the outside world has seen of one job. */
class Witness {
  runs = 0;
  /** These runs began after `onFailure`. */
  lateRuns = 0;
  isDeleted = false;
  isMarked = false;

  fail(): never {
    this.runs++;
    if (this.isMarked) this.lateRuns++;
    throw new Error("gone");
  }
}

export const witnessesOf = perRun(() => new Map(PLACES.map((place) => [place, new Witness()])));

function witnessOf(context: Pick<stet.ObjectContext, "request" | "key">): Witness {
  const [, witnesses] = context.request().extraArgs as [unknown, Map<string, Witness>];
  return witnesses.get(context.key) as Witness;
}

export const webhook = stet.object({
  name: "Webhook",
  state: stet.state<{ marks: string[] }>(),
  retry: { maxAttempts: ATTEMPTS, initialInterval: { milliseconds: 300 } },
  handlers: {
    deliver: stet.handler(
      {
        // Each wait then suspends the job, so a replay follows its step.
        options: { inactivityTimeout: 0 },
        async onFailure(context, input: string, { message }) {
          witnessOf(context).isMarked = true;
          context.set("marks", [...((await context.get("marks")) ?? []), `${input} ${message}`]);
        },
      },
      async (context, place: string) => {
        const witness = witnessOf(context);
        if (place === "code" || witness.isDeleted) witness.fail();
        await context.step("post", () => place === "step" && witness.fail());
        witness.isDeleted = true;
        await context.sleep(50);
        witness.fail();
      },
    ),
    read: async (context) => (await context.get("marks")) ?? [],
  },
});

export async function beginJobs(run: Run): Promise<void> {
  const begin = async (place: string) => {
    await run.pause(run.random.nextBelow(TRAFFIC_MS / 2));
    const { status } = await post(run, `scope/acme/send/Webhook/${place}/deliver`, place);
    expectEqual(`The send of the job ${place}`, status, 202);
  };
  await Promise.all(PLACES.map(begin));
}

/** The client repeats its call, since a restore may have lost it. */
export async function checkJobs(run: Run): Promise<void> {
  for (const [place, witness] of witnessesOf(run)) {
    const path = `scope/acme/call/Webhook/${place}`;
    const { status, text } = await post(run, `${path}/deliver`, place);
    expectEqual(`The end of the job ${place}`, [status, JSON.parse(text).message], [500, "gone"]);
    const marks = await run.ask("ingress", `POST /restate/${path}/read`);
    expectEqual(`The runs of onFailure of ${place}`, JSON.parse(marks.text), [`${place} gone`]);
    run.log(`the job ${place} has run ${witness.runs} times`);
    if (run.isRestored) continue;
    expectEqual(`The runs of the job ${place} after its onFailure`, witness.lateRuns, 0);
    // A fault can lose the report of a run, which then counts for nothing.
    if (!run.isDisturbed) expectEqual(`The runs of the job ${place}`, witness.runs, ATTEMPTS);
    else if (witness.runs > 3 * ATTEMPTS) throw new Error(`${place} has run ${witness.runs} times`);
  }
}
