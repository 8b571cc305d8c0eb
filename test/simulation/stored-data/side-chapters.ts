/** Chapters of the story for the features that have tables or fields of their own. */
import { assert } from "#base/assert";
import { SLEEPS_MAX } from "#core/state-machine/open-sleeps";
import type { TestPartition } from "#fixtures/partition";
import {
  callOf,
  command,
  END,
  invoke,
  local,
  output,
  PIN,
  queuedFailure,
  run,
  runResult,
} from "#fixtures/partition-commands";
import { ingest, listProducers } from "#fixtures/partition-producers";
import { LoopedPartition } from "./looped-partition.ts";
import { documentOf } from "./outage/services.ts";

export async function audit(partition: TestPartition): Promise<void> {
  const source = { nodeId: 1, run: "first", batch: 1 };
  const begun = [{ id: 1, text: '"operation":"cancel_invocation"' }];
  const read = { begunId: undefined, text: '"operation":"query","result":"done"' };
  const batch = { begun, entries: [read], keepFromMs: 0, bytesMax: 1_000_000 };
  const append = { kind: "append-audit", ...batch, requestId: undefined } as const;
  await partition.apply({ ...append, source });
  await partition.apply({ ...append, source: { ...source, run: "second" } });
}

export async function subscriptions(partition: TestPartition): Promise<void> {
  const records = [ingest([1, 2]), ingest([2, 3]), listProducers(2, { sub_1: 2 }), ingest([4])];
  for (const record of [...records, ingest([1], { epoch: 2 })]) await partition.apply(record);
  // A floor gets its landmark later, and then both move on.
  const floors = [
    { floor: 2 },
    { floor: 2, landmark: "1 1000000 77" },
    { floor: 5, landmark: "4 1000040 78" },
  ];
  for (const floor of floors) await partition.apply(ingest([], { epoch: 2, ...floor }));
}

/** A handler on the new side of a gradual release passes that side on. */
export async function releaseSides(partition: TestPartition): Promise<void> {
  const blocker = { handler: "Cart/add", blocks: "key" } as const;
  const side = { release: "dp_1@1", isNew: true, draw: { step: 1, group: 7 }, blocker };
  const [caller, call] = [local("canary"), { ...callOf(local("canary-callee")), side }];
  const send = command({
    kind: "one-way-call",
    call,
    invocationIdCompletionId: 1,
    invokeTimeMs: 0,
  });
  await partition.apply(invoke(caller));
  await partition.attempt(caller, PIN, send, output(), END);
}

export async function retries(partition: TestPartition): Promise<void> {
  const [renewed, waiting, dueAtMs] = [local("renewed"), local("unrenewed"), 2 ** 45];
  for (const id of [renewed, waiting]) {
    await partition.apply(invoke(id));
    await partition.attempt(id, PIN, queuedFailure(dueAtMs));
  }
  await partition.apply({ kind: "renew-retries", retries: [{ invocationId: renewed, dueAtMs }] });
}

/** One call keeps losing its worker, and two wait for the repair of their deployment. */
export async function suspects(partition: TestPartition): Promise<void> {
  const dueAtMs = 2 ** 45;
  const suspicion = {
    losses: 4,
    isMute: true,
    lostAtMs: 5,
    lifetimeMs: 210,
    series: { trials: 2, crashes: 1, minMs: 200, maxMs: 230, spanMs: 8_000 },
    trialAtMs: dueAtMs,
    windowEndMs: dueAtMs + 1_000,
  };
  const retries = {
    suspect: { suspicion, lostCount: 2, isPatient: true },
    watched: { watchedUntilMs: dueAtMs },
    "watched-failing": { watchedUntilMs: dueAtMs, awaitsSuccess: true },
  };
  const failure = queuedFailure(dueAtMs);
  assert(failure.kind === "fail-attempt" && failure.retry !== undefined, "it has a retry");
  for (const [name, fields] of Object.entries(retries)) {
    const retry = { ...failure.retry, skipped: undefined, ...fields };
    await partition.apply(invoke(local(name)));
    await partition.attempt(local(name), PIN, { ...failure, retry });
  }
}

/** A call ends before its sleep does, as with a timeout that it has not needed. */
export async function earlyEnds(partition: TestPartition): Promise<void> {
  const sleep = command({ kind: "sleep", wakeUpTimeMs: 2 ** 45, completionId: 1 });
  await partition.apply(invoke(local("in-time")));
  await partition.attempt(local("in-time"), PIN, sleep, output(), END);
}

/** A sweep removes and lists older timers. Of two calls with a page of sleeps, one ends. */
export async function listedSleeps(partition: TestPartition): Promise<void> {
  const stored = await (await partition.tables()).timers(undefined, 1_000);
  const timers = stored.filter((timer) => timer.kind === "sleep");
  await partition.apply({ kind: "sweep-timers", timers, upToMs: 2 ** 45 });
  const calls = new LoopedPartition(partition, 50);
  const sleeps = Array.from({ length: SLEEPS_MAX + 1 }, (_, at) =>
    command({ kind: "sleep", wakeUpTimeMs: 2 ** 45, completionId: at + 1 }),
  );
  for (const name of ["sleeps-on", "sleeps-no-more"]) {
    await calls.invoke(name, {});
    await calls.attempt(name, PIN, ...sleeps);
  }
  await calls.attempt("sleeps-no-more", output(), END);
}

export async function largeValues(partition: TestPartition): Promise<void> {
  const text = documentOf("Story").slice(0, 12_000);
  await partition.apply(invoke(local("compressed")));
  await partition.attempt(local("compressed"), PIN, run(1), runResult(1, text));
}
