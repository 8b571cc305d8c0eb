import type { Combinator, Future } from "./future.ts";

const COMBINATOR_NAMES: Readonly<Record<Combinator, string>> = {
  unknown: "Unknown",
  "first-completed": "FirstCompleted",
  "all-completed": "AllCompleted",
  "first-succeeded-or-all-failed": "FirstSucceededOrAllFailed",
  "all-succeeded-or-first-failed": "AllSucceededOrFirstFailed",
};

/** What JSON holds of an awaited future: `{"FirstCompleted":[{"Single":{"CompletionId":1}}]}`. */
export function futureJson(future: Future): unknown {
  const children: unknown[] = [
    ...future.completions.map((id) => ({ Single: { CompletionId: id } })),
    ...future.signals.map((index) => ({ Single: { SignalIndex: index } })),
    ...future.namedSignals.map((name) => ({ Single: { SignalName: name } })),
    ...future.nested.map(futureJson),
  ];
  return { [COMBINATOR_NAMES[future.combinator]]: children };
}
