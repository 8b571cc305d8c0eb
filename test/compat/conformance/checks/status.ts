/** How far an invocation has come, asked over the ingress. */

import { deepEqual, equal } from "node:assert/strict";

import { CheckList } from "../support/check.ts";
import { gates, recorder } from "../support/wait.ts";

const list = new CheckList("invocations");

/** Checks of this topic. */
export const statusChecks = list.checks;

list.add("IS-1", "the status names the stage, by id, path and body", async (context) => {
  const { ingress } = context.server;
  const key = context.unique();
  const done = (
    await context.server.call("Basic/echo", "v", { headers: { "idempotency-key": key } })
  ).id;
  const named = { service: "Basic", handler: "echo", idempotencyKey: key };
  const body = { json: { target: "idempotentInvocation", ...named } };

  const answers = [
    await ingress.get(`/restate/status/${done}`),
    await ingress.get(`/restate/invocation/${done}/status`),
    await ingress.get(`/restate/invocation/Basic/echo/${key}/status`),
    await ingress.post("/restate/status", body),
  ];

  for (const answer of answers) {
    equal(answer.expect(200).object()["stage"], "completed");
    // Release 1.7 of the original says null, 1.8 nothing.
    equal(answer.object()["error"] ?? null, null);
    equal(answer.id, done);
  }
});

list.add("IS-2", "the status tells created, started and failed apart", async (context) => {
  const { ingress } = context.server;
  const subject = context.unique();
  const stageOf = async (id: string) =>
    (await ingress.get(`/restate/status/${id}`)).expect(200).object();
  const later = await context.server.sendCall("Basic/echo?delay=1h", 1);
  const held = await context.server.sendCall("Basic/hold", { subject });
  await recorder.seen(subject, "start");

  equal((await stageOf(later))["stage"], "created");
  equal((await stageOf(held))["stage"], "started");

  await context.server.operate(held, "kill");
  await context.server.waitStatus(held, "completed");
  gates.open(subject);
  deepEqual(await stageOf(held), { stage: "completed", error: { code: 409, message: "killed" } });
  await context.server.operate(later, "kill");
  await context.server.waitGone(later);
  equal((await ingress.get(`/restate/status/${later}`)).status, 404);
});
