import { isJson, reformatJson } from "#base/json-text";
import { getPayload } from "../../api/run.ts";
import { useResource } from "../../frame/resource.ts";
import type { StepPair } from "../../model/compare-steps.ts";
import { bytesToTextOrHex, type Step } from "../../model/step.ts";
import { LoadStatus } from "../../parts/sentence.tsx";
import { SideBySide } from "../../parts/side-by-side.tsx";
import { AUTO_LOAD_BYTES_MAX } from "./step-payload.tsx";

interface PairValuesProps {
  readonly pair: StepPair;
  readonly ids: readonly [string, string];
}

/** Shows the full input and result of the selected step in both runs. */
export function ComparedStepValues({ pair: { left, right }, ids: [own, other] }: PairValuesProps) {
  const { value, problem } = useResource(
    [other, left?.index, left?.endMs, right?.index, right?.endMs].join(),
    () => Promise.all([printValues(own, left), printValues(other, right)]),
  ).state.value;
  return (
    <section class="sheet detail pair-values" aria-label="Values of the selected step">
      {value === undefined ? (
        <LoadStatus problem={problem} waitsFor="the values" />
      ) : (
        <SideBySide old={value[0]} next={value[1]} titles={["This run", "The other run"]} />
      )}
    </section>
  );
}

async function printValues(id: string, step: Step | undefined): Promise<string> {
  if (step === undefined) return "(it has no such step)";
  const print = async (which: "input" | "result"): Promise<string | undefined> => {
    const payload = step[which];
    if (payload === undefined) return undefined;
    if (!payload.isWhole && (payload.byteCount ?? 0) > AUTO_LOAD_BYTES_MAX)
      return `${payload.text}…`;
    const text = payload.isWhole
      ? payload.text
      : bytesToTextOrHex(await getPayload(id, step.index, which));
    return isJson(text) ? reformatJson(text, 2) : text;
  };
  const texts = [...(await Promise.all([print("input"), print("result")])), step.failure];
  return texts.filter(Boolean).join("\n→ ") || "(no value)";
}
