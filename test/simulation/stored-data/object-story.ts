/** The chapters of the story about tenants, and objects that expire and have an index. */
import { noteRule, ObjectPartition } from "#fixtures/object-partition";
import type { TestPartition } from "#fixtures/partition";
import {
  bytes,
  command,
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  PIN,
  requestId,
  schedule,
  target,
  workflowTarget,
} from "#fixtures/partition-commands";

const PERIOD_MS = 1_000;

/** The rule that stays, so that all tables of the catalogue have rows in the end. */
export const STORY_RULE = noteRule({ afterMs: PERIOD_MS, handler: "expiring", index: "status" });

export async function catalogue(partition: TestPartition): Promise<void> {
  const notes = new ObjectPartition(partition);
  await notes.write("/Note/old", { status: "open", user: { age: -1.5 } });
  await notes.follow(noteRule({ afterMs: PERIOD_MS, index: "status, user.age" }));
  await notes.apply({ kind: "tend-objects", step: { kind: "follow-rules" } });
  await notes.walk();
  await notes.pass(PERIOD_MS / 2);
  await notes.write("acme/Note/kept", { status: "a\0b", user: { age: true } });
  await notes.patch("/Note/gone", { status: "x".repeat(300) });
  await notes.pass(PERIOD_MS / 2);
  await notes.follow(STORY_RULE);
  await notes.walk();
  await notes.pass(PERIOD_MS);
  await notes.end("/Note/gone");
  await notes.attempt("acme/Note/kept", PIN, ...notes.changesOf({ status: null }), output(), END);
  // The story ends during a walk.
  await notes.follow(noteRule({ afterMs: PERIOD_MS, handler: "expiring", index: "user" }));
  await notes.step(1);
}

/** With the rule `waits`, the row of an object that can expire lists its state keys. */
export async function listedStateKeys(partition: TestPartition): Promise<void> {
  const id = local("listed-keys");
  const changes = new ObjectPartition(partition).changesOf({ user: "ada", status: "open" });
  await partition.apply(invoke(id, { target: { ...objectTarget("listed"), service: "Note" } }));
  await partition.attempt(id, PIN, ...changes, output(), END);
}

export async function tenants(partition: TestPartition): Promise<void> {
  // The erasure of a scope removes the promise of a workflow that has never run.
  const payer = local("tenant-payer");
  const shared = { ...workflowTarget("unrun", "shared"), scope: "acme" };
  await partition.apply(invoke(payer, { target: shared }));
  const result = { kind: "success", value: bytes("paid") } as const;
  const pay = command({ kind: "complete-promise", key: "paid", result, completionId: 1 });
  await partition.attempt(payer, PIN, pay, output(), END);
  const names = { serviceType: "workflow", service: "Flow", key: "unrun", scope: "acme" } as const;
  const mutation = { ...names, expectedVersion: undefined, state: [], waiter: undefined };
  const promisesOf = local("tenant-run");
  await partition.apply({ kind: "patch-state", mutation, promisesOf, requestId: requestId(41) });

  // A schedule without a scope, whose service has come to require one. Its refusal is remembered.
  const of = { scheduleId: local("tenant-schedule"), requestId: requestId(42) };
  const created = { definition: schedule("unscoped"), next: undefined, expected: undefined };
  await partition.apply({ kind: "put-schedule", ...of, ...created });
  const callee = { target: target(), retention: KEPT, lacksScope: true };
  const change = { kind: "trigger", callee } as const;
  await partition.apply({ kind: "change-schedule", ...of, change, deduplicationId: "unscoped" });

  // The leader reads each call. That of a trigger is refused, and a waiting one starts by a turn.
  const queue = { scheduleId: local("read-schedule"), requestId: requestId(43), isStrict: true };
  const unread = { target: target(), retention: KEPT, isReadPerCall: true };
  const definition = schedule("read");
  const put = { kind: "put-schedule", ...queue, ...created, definition, callee: unread } as const;
  const dueMs = partition.nowMs;
  await partition.apply({ ...put, next: { dueMs, wakeMs: dueMs + 1_000 } });
  const timing = { kind: "dates", timesMs: [] } as const;
  await partition.apply({ ...put, definition: { ...definition, timing } });
  const row = await partition.read((state) => state.schedules.get(queue.scheduleId));
  const { revision, incarnation = 0 } = row ?? {};
  const wrong = { ...unread, readForMs: dueMs, problem: "the cost cannot be read" };
  const trigger = { kind: "trigger", callee: wrong, revision } as const;
  await partition.apply({
    kind: "change-schedule",
    ...queue,
    change: trigger,
    deduplicationId: "read",
  });
  const turn = { scheduleId: queue.scheduleId, incarnation, revision, wakeMs: partition.nowMs };
  const plan = { firings: [], missed: undefined, next: undefined, backfill: undefined };
  const turns = [{ ...turn, ...plan, callee: wrong, startsWaiting: true }];
  await partition.apply({ kind: "fire-schedules", turns });
}
