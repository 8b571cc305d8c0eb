/** Steps outlast their timeouts while they send heartbeats or appends, each to any node. */
import type { SimAttempt } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import type { Run } from "../run.ts";
import { expectEqual, perRun, playScenes, sendCall } from "../scene.ts";

const TIMEOUTS = { inactivityTimeout: 1_000, abortTimeout: 1_000 };
const SILENCE_MS = TIMEOUTS.inactivityTimeout + TIMEOUTS.abortTimeout;
/** This is longer than both timeouts and the five seconds of grace after them. */
const STEP_MS = 9_000;
const SIGN_MS = 500;
/** Later runs end at once, so that a step that always times out gets judged too. */
const LONG_RUNS = 4;
const HEADERS = ["stet-heartbeat", "stet-attempt", "x-restate-invocation-id"];

/** With `hangs`, the first run sends heartbeats for a while, then none, and never ends. */
type Kind = "beats" | "appends" | "hangs";
type Input = readonly [kind: Kind, name: string];

/** One run of a step. */
interface StepRun {
  /** When it began, and when it sent each heartbeat that has reached its attempt. */
  readonly signsMs: number[];
  /** The answers which say that its attempt has ended, or that no node knows it. */
  readonly denials: string[];
  endMs?: number;
}

const runsOf = perRun(() => new Map<string, StepRun[]>());

export const LONG_STEPS: Feature = {
  name: "long steps",
  oneIn: 6,
  prepare: (plan) => plan.addHandler("Studios", "render", {}, TIMEOUTS),
  handlers: (run) => ({
    "Studios/render": (attempt, input) => render(run, attempt, input as Input),
  }),
  traffic: (run) => playAll(run, "early", run.plan.has("faults")),
  // Only several nodes pass signs to each other, and their traffic always has faults.
  async probe(run) {
    if (run.plan.has("replicas")) await playScenes(run, [playAll(run, "late", false)]);
  },
};

async function playAll(run: Run, label: string, hasFaults: boolean): Promise<void> {
  // The answer to an append does not tell whether its sign has got through the faults.
  const kinds: Kind[] = ["beats", "hangs", hasFaults ? "beats" : "appends"];
  await Promise.all(
    kinds.map((kind, at) => play(run, [kind, `${label}-${kind}-${at}`], hasFaults)),
  );
}

async function play(run: Run, [kind, name]: Input, hasFaults: boolean): Promise<void> {
  const runs: StepRun[] = [];
  runsOf(run).set(name, runs);
  const { id, ended } = await sendCall(run, "Studios/render", [kind, name]);
  const { status, text } = await ended;
  expectEqual(`The long step ${name} ends with ${text} and the status`, status, 200);
  expectEqual(`The recorded run of ${name} was told`, runs[Number(text)]?.denials, []);

  const journal = await run.ask("admin", `GET /stet/invocations/${id}/journal`);
  const hasTimedOut = journal.text.includes("'abort timeout'");
  if (hasTimedOut && kind !== "appends" && !runs.some((each) => wasSilent(run, each))) {
    throw new Error(`${name} has timed out, although its heartbeats arrived`);
  }
  if (hasFaults) return;
  const expected = kind === "hangs" ? [2, true] : [1, false];
  expectEqual(
    `The runs of ${name}, and whether one timed out`,
    [runs.length, hasTimedOut],
    expected,
  );
}

function wasSilent(run: Run, { signsMs, endMs = run.world.nowMs }: StepRun): boolean {
  const sorted = [...signsMs, endMs].toSorted((a, b) => a - b);
  return sorted.some((ms, at) => ms - (sorted[at - 1] ?? ms) >= SILENCE_MS);
}

/** Returns the number of the step's run that was recorded. */
async function render(run: Run, attempt: SimAttempt, [kind, name]: Input): Promise<unknown> {
  const { world } = run;
  const runs = runsOf(run).get(name) as StepRun[];
  attempt.followsSdk = true;
  const open = { service: "stet.streams", handler: "open", key: name };
  const opened = kind === "appends" && (await attempt.value(await attempt.call(open, {})));
  const writer = opened as { readonly begin: string } | false;
  return attempt.run("render", async () => {
    const startMs = world.nowMs;
    const own: StepRun = { signsMs: [startMs], denials: [] };
    const number = runs.push(own) - 1;
    const [hangs, isLong] = [
      kind === "hangs" && number === 0,
      kind !== "hangs" && number < LONG_RUNS,
    ];
    const signsForMs = isLong ? STEP_MS : hangs ? 2 * SIGN_MS : 0;
    const begun = writer && (await run.ask("ingress", `POST ${writer.begin}`));
    for (; !attempt.isOver; await run.pause(SIGN_MS)) {
      if (world.nowMs >= startMs + signsForMs) {
        if (!hangs) break;
      } else if (!begun) run.begin(beat(run, attempt, own));
      else await run.ask("ingress", `POST ${JSON.parse(begun.text).path}`, { json: "frame" });
    }
    own.endMs = world.nowMs;
    return number;
  });
}

/** Like the library, it repeats no heartbeat that has failed. */
async function beat(run: Run, attempt: SimAttempt, own: StepRun): Promise<void> {
  const sentMs = run.world.nowMs;
  const headers = Object.fromEntries(attempt.headers.filter(([name]) => HEADERS.includes(name)));
  const request = { port: "ingress", method: "POST", path: "/stet.heartbeat", headers } as const;
  const answer = await run.random.pick(run.bank.cluster.servers).ask(request);
  if (answer === undefined || answer.status === 503) return;
  const state = answer.headers.get("stet-attempt-state");
  if (state === "running") own.signsMs.push(sentMs);
  // A heartbeat may arrive after the end of its step.
  else if (own.endMs === undefined) own.denials.push(`${answer.status} ${state}`);
}
