/** The chapter of the story about objects that expire and have an index. */
import { noteRule, ObjectPartition } from "#fixtures/object-partition";
import type { TestPartition } from "#fixtures/partition";
import { END, output, PIN } from "#fixtures/partition-commands";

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
