/**
 * A workflow and a call with an idempotency key are killed while they wait for an approval, and run
 * again under their keys. The approvals of the old runs arrive late, and must count for nothing.
 */
import type { Handler } from "../../nodes/sim-attempt.ts";
import type { Plan } from "../plan.ts";
import type { Run } from "../run.ts";
import { expectEqual, perRun, playScenes, post, waitFor } from "../scene.ts";

/** By the name of a scene: the awakeables that its runs have handed out, in their order. */
const askedIn = perRun(() => new Map<string, Set<string>>());

export function prepareReruns(plan: Plan): void {
  plan.addHandler("Approvals", "run", {}, { ty: "WORKFLOW" });
  plan.addHandler("Approvers", "ask");
  plan.addHandler("Approvers", "askAlone", { "stet.singleton": "refuse" });
  plan.addHandler("Approvers", "answer");
}

export function rerunHandlers(run: Run): Record<string, Handler> {
  const ask: Handler = async (attempt, name) => {
    await attempt.run("prepare", () => run.pause(10));
    const { id, awaited } = attempt.awakeable();
    await attempt.run("ask", () => {
      askedIn(run)
        .get(name as string)
        ?.add(id);
    });
    return await attempt.value(awaited);
  };
  return {
    "Approvals/run": ask,
    "Approvers/ask": ask,
    "Approvers/askAlone": ask,
    "Approvers/answer": (attempt, input) =>
      attempt.resolveAwakeable(...(input as [id: string, value: string])),
  };
}

export function playReruns(run: Run): Promise<void> {
  const workflow = () => run.ask("ingress", "POST /restate/send/Approvals/k/run", { json: "flow" });
  return playScenes(run, [
    rerunTwice(run, "flow", workflow),
    rerunTwice(run, "keyed", () => post(run, "send/Approvers/ask", "keyed")),
    refuseRerun(run),
  ]);
}

/** A busy singleton refuses the rerun of a call. Its steps have run, so its key stays in use. */
async function refuseRerun(run: Run): Promise<void> {
  const send = async (name: string) =>
    JSON.parse((await post(run, "send/Approvers/askAlone", name)).text).invocationId as string;
  const start = async (name: string) => {
    const asked = new Set<string>();
    askedIn(run).set(name, asked);
    const id = await send(name);
    await waitFor(run, () => asked.size === 1, `${name} runs`);
    return { id, asked };
  };
  const kill = async ({ id }: { id: string }) => {
    await run.administer(`PATCH /invocations/${id}/kill`);
    await run.pause(1_000);
  };
  const first = await start("first");
  await kill(first);
  const busy = await start("busy");
  await run.administer(`POST /stet/invocations/${first.id}/rerun`, { keep_key: true });
  await run.ask("ingress", `GET /restate/attach/${first.id}`);
  await kill(busy);
  await send("first");
  await run.pause(1_000);
  expectEqual("The runs of a call whose rerun was refused", first.asked.size, 1);
}

async function rerunTwice(run: Run, name: string, send: () => Promise<{ text: string }>) {
  const asked = new Set<string>();
  askedIn(run).set(name, asked);
  const id: string = JSON.parse((await send()).text).invocationId;
  for (const count of [1, 2]) {
    await waitFor(run, () => asked.size === count, `run ${count} of ${name} has an id of its own`);
    await run.administer(`PATCH /invocations/${id}/kill`);
    const step = run.random.oneIn(2) ? undefined : "ask";
    await run.administer(`POST /stet/invocations/${id}/rerun`, { keep_key: true, step });
  }
  await waitFor(run, () => asked.size === 3, `the last run of ${name} has an id of its own`);
  for (const [index, awakeable] of [...asked].entries()) {
    const json = `for run ${index + 1}`;
    if (run.random.oneIn(2)) await post(run, "call/Approvers/answer", [awakeable, json]);
    else await run.ask("ingress", `POST /restate/awakeables/${awakeable}/resolve`, { json });
    await run.pause(500);
  }
  const { text } = await run.ask("ingress", `GET /restate/attach/${id}`);
  expectEqual(`The approval that the rerun of ${name} gets`, text, '"for run 3"');
}
