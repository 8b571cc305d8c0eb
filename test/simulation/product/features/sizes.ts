/**
 * Inputs, state, results of steps and messages of streams on both sides of the sizes at which the
 * log treats a proposal differently, or makes it wait.
 */
import type { SimAttempt } from "../../nodes/sim-attempt.ts";
import type { SimRandom } from "../../sim-random.ts";
import type { Feature } from "../feature.ts";
import { type Call, jobOf, textOf } from "../job.ts";
import type { Run } from "../run.ts";

const KIB = 1024;
/** Proposals with more payload wait in a rotation of their own. */
const ROTATION_BYTES = 32 * KIB;
/** The log has a bound of its own for larger records. */
const LARGE_BYTES = 64 * KIB;
const CHATS = 12;

export const SIZES: Feature = {
  name: "sizes",
  oneIn: 4,
  prepare(plan, random) {
    // Each chat saves its history, and then runs a step: a small proposal follows a large one.
    for (let i = 0; i < CHATS; i++) {
      const sizes = { input: 0, state: random.between(300, 500) * KIB, result: 0, message: 0 };
      const features = new Set(["sizes"]);
      plan.burst.push(jobOf(`chat${i}`, { key: `chat${i}`, mode: "call", features, sizes }));
    }
  },
  shape: {
    ...{ oneIn: 3, excludes: ["way in"] },
    apply(job, random) {
      const draw = () => drawBytes(random);
      job.sizes = { input: draw(), state: draw(), result: draw(), message: draw() };
    },
  },
  configure({ options: { settings }, random }) {
    // Lower bounds let few values fill the log. The last of each list is the default.
    const groupLimits = {
      pendingBytesMax: random.pick([1.5 * LARGE_BYTES, 32 * KIB * KIB]),
      pendingLargeBytesMax: random.pick([2 * LARGE_BYTES, KIB * KIB]),
      messageBytesMax: random.pick([LARGE_BYTES, KIB * KIB]),
      keptForDownNodesMs: 1_000,
    };
    return { settings: { ...settings, groupLimits } };
  },
  step: carryValues,
};

/** The bytes around a value count too, so the sizes near a threshold are spread. */
function drawBytes(random: SimRandom): number {
  const spread = random.between(-200, 50);
  return random.pick([0, 0, 0, ROTATION_BYTES + spread, 48 * KIB, LARGE_BYTES + spread, 150 * KIB]);
}

async function carryValues(run: Run, { job }: Call, attempt: SimAttempt): Promise<void> {
  const { name, key, sizes: { state = 0, result = 0, message = 0 } = {} } = job;
  const expectWhole = (what: string, value: unknown, bytes: number) => {
    if (value !== textOf(name, bytes)) throw new Error(`The ${what} of ${name} has changed`);
  };
  if (key !== undefined) {
    const before = (await attempt.get("history")) as string | undefined;
    const writer = before ? run.callOf(before.slice(0, before.indexOf(" "))).job : undefined;
    if (writer !== undefined && before !== textOf(writer.name, writer.sizes?.state ?? 0)) {
      throw new Error(`The state of ${writer.name} has changed`);
    }
    await attempt.set("history", textOf(name, state));
  }
  expectWhole("result of a step", await attempt.run("answer", () => textOf(name, result)), result);
  if (message === 0) return;
  const stream = { service: "stet.streams", key: `large-${name}-${attempt.invocationId}` };
  await attempt.send({ ...stream, handler: "append" }, textOf(name, message));
  const page = await attempt.value(await attempt.call({ ...stream, handler: "read" }, {}));
  expectWhole("message", `${(page as { messages: string[] }).messages}`, message);
}
