// Who waits for much is told of one result after the other. Looking at one must not mean looking at
// all, and must not change what comes out: replicas of earlier builds look at all.
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Combinator, Future } from "#core/model/index";
import type { NotificationKey, NotificationOutcome } from "#core/state-machine/index";
import { isFutureResolved } from "#core/state-machine/resolve-future";
import { anyOf } from "#fixtures/partition-commands";

const COMBINATORS: readonly Combinator[] = [
  "unknown",
  "first-completed",
  "all-completed",
  "first-succeeded-or-all-failed",
  "all-succeeded-or-first-failed",
];
const KEYS = 40;

/** The rule as released nodes apply it, to the whole future. */
function isResolvedByRule(
  future: Future,
  notifications: ReadonlyMap<NotificationKey, NotificationOutcome>,
): boolean {
  let mustLook = false;
  const outcomeOf = ({ combinator, ...node }: Future): string => {
    const nested = node.nested.map(outcomeOf);
    const keys = [
      ...node.completions,
      ...node.signals.map((index) => -index),
      ...node.namedSignals,
    ];
    const own = keys.map((key) => notifications.get(key) ?? "pending");
    const all = [...own, ...nested];
    const firstDone = all.find((outcome) => outcome !== "pending");
    if (combinator === "unknown") return firstDone === undefined ? "pending" : "either";
    if (combinator === "first-completed") return firstDone ?? "pending";
    if (combinator === "all-completed") return all.includes("pending") ? "pending" : "success";
    const isRace = combinator === "first-succeeded-or-all-failed";
    const deciding = isRace ? "success" : "failure";
    if (all.includes(deciding)) return deciding;
    if (nested.includes("either")) {
      mustLook = true;
      return "either";
    }
    if (all.includes("pending")) return "pending";
    return isRace ? "failure" : "success";
  };
  return outcomeOf(future) !== "pending" || mustLook;
}

const leaf = fc.record({
  combinator: fc.constantFrom(...COMBINATORS),
  completions: fc.array(fc.integer({ min: 1, max: KEYS }), { maxLength: 4 }),
  signals: fc.array(fc.integer({ min: 1, max: 3 }), { maxLength: 1 }),
  namedSignals: fc.array(fc.constantFrom("go", "stop"), { maxLength: 1 }),
});
const futures: fc.Memo<Future> = fc.memo((depth) => {
  const nested = depth === 1 ? fc.constant([]) : fc.array(futures(depth - 1), { maxLength: 4 });
  return fc.tuple(leaf, nested).map(([node, children]) => ({ ...node, nested: children }));
});
const notes = fc.uniqueArray(
  fc.tuple(
    fc.oneof(fc.integer({ min: -3, max: KEYS }), fc.constantFrom("go", "stop")),
    fc.constantFrom<NotificationOutcome>("success", "failure"),
  ),
  { selector: ([key]) => key, maxLength: KEYS },
);

/** Notifications that count how often somebody looks one up. */
class CountedNotifications extends Map<NotificationKey, NotificationOutcome> {
  lookups = 0;

  override get(key: NotificationKey): NotificationOutcome | undefined {
    this.lookups++;
    return super.get(key);
  }

  override has(key: NotificationKey): boolean {
    this.lookups++;
    return super.has(key);
  }
}

describe("a future that is looked at for each notification", () => {
  test("is resolved when the whole of it is, also if a record is taken back", async () => {
    let resolvedCount = 0;
    const property = fc.property(futures(4), notes, fc.nat(), (nested, arriving, repeated) => {
      // Enough to be large, and never done: all of what is nested is looked at again and again.
      const completions = Array.from({ length: KEYS }, (_, i) => 1_000 + i);
      const future: Future = {
        ...anyOf(completions),
        combinator: "all-completed",
        nested: [nested],
      };
      const notifications = new Map<NotificationKey, NotificationOutcome>();
      expect(isFutureResolved(future, notifications)).toBe(isResolvedByRule(future, notifications));
      for (const [index, [key, outcome]] of arriving.entries()) {
        notifications.set(key, outcome);
        const expected = isResolvedByRule(future, notifications);
        expect(isFutureResolved(future, notifications, key)).toBe(expected);
        if (index % 5 !== repeated % 5) continue;
        const last = arriving.slice(Math.max(0, index - (repeated % 3)), index + 1);
        for (const [undone] of last) notifications.delete(undone);
        for (const [again, result] of last) {
          notifications.set(again, result);
          const rule = isResolvedByRule(future, notifications);
          expect(isFutureResolved(future, notifications, again)).toBe(rule);
          if (rule) resolvedCount++;
        }
      }
    });
    await fc.assert(property, { numRuns: 1_000 });
    expect(resolvedCount).toBeGreaterThan(0);
  });

  test.each(COMBINATORS.filter((name) => name !== "unknown" && name !== "first-completed"))(
    "%s of thousands takes a few steps for each",
    (combinator) => {
      const count = 5_000;
      const outcome = combinator === "first-succeeded-or-all-failed" ? "failure" : "success";
      const completions = Array.from({ length: count }, (_, i) => i + 1);
      const nested = completions.map((id) => anyOf([id + count]));
      const future: Future = { ...anyOf(completions), combinator, nested: [] };
      const tree: Future = { ...anyOf([]), combinator: "all-completed", nested };
      for (const each of [future, tree]) {
        const notifications = new CountedNotifications();
        isFutureResolved(each, notifications);
        // The last one comes first: the end of the list does not tell that more are missing.
        for (let i = 2 * count; i > 1; i--) {
          notifications.set(i, outcome);
          if (isFutureResolved(each, notifications, i)) break;
        }
        expect(notifications.lookups).toBeLessThan(6 * count);
      }
    },
  );
});
