import type { Combinator, Future } from "./future.ts";

const COMBINATOR_NAMES: Readonly<Record<Combinator, string>> = {
  unknown: "Unknown",
  "first-completed": "FirstCompleted",
  "all-completed": "AllCompleted",
  "first-succeeded-or-all-failed": "FirstSucceededOrAllFailed",
  "all-succeeded-or-first-failed": "AllSucceededOrFirstFailed",
};

/**
 * Converts an awaited future to JSON, such as `{"FirstCompleted":[{"Single":{"CompletionId":1}}]}`.
 */
export function futureToJson(future: Future): unknown {
  const children: unknown[] = [
    ...future.completions.map((id) => ({ Single: { CompletionId: id } })),
    ...future.signals.map((index) => ({ Single: { SignalIndex: index } })),
    ...future.namedSignals.map((name) => ({ Single: { SignalName: name } })),
    ...future.nested.map(futureToJson),
  ];
  return { [COMBINATOR_NAMES[future.combinator]]: children };
}

interface Leaf {
  readonly CompletionId?: number;
  readonly SignalIndex?: number;
  readonly SignalName?: string;
}

/** The inverse of `futureToJson`. Restate also prints a single leaf without a combinator. */
export function futureFromJson(json: object): Future {
  const [name, children] = "Single" in json ? ["Unknown", [json]] : (Object.entries(json)[0] ?? []);
  const nodes: readonly { readonly Single?: Leaf }[] = children ?? [];
  const combinators = Object.keys(COMBINATOR_NAMES) as Combinator[];
  return {
    combinator: combinators.find((each) => COMBINATOR_NAMES[each] === name) ?? "unknown",
    completions: nodes.flatMap(({ Single }) => Single?.CompletionId ?? []),
    signals: nodes.flatMap(({ Single }) => Single?.SignalIndex ?? []),
    namedSignals: nodes.flatMap(({ Single }) => Single?.SignalName ?? []),
    nested: nodes.filter(({ Single }) => Single === undefined).map(futureFromJson),
  };
}
