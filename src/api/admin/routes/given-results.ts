/** Results that operators enter: of awakeables, promises and steps. */
import { z } from "zod";
import { decodeJson } from "#base/json-bytes";
import { printJson } from "#base/json-text";
import { failureOf, type InvocationResult } from "#core/model/index";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { ask } from "../views/inspectors.ts";
import type { FoundStep, StepsQuestion } from "../views/journal-view.ts";

/** Code of the failure that handlers see; the same as at the ingress. */
const REJECTED_CODE = 500;

export const resultFields = {
  value: z.unknown().optional().describe("Any JSON"),
  failure: z.string().optional().describe("Message of the failure that the handler sees"),
};

export const stepField = z.union([z.int().min(0), z.string()]).optional();

interface WrittenResult {
  readonly value?: unknown;
  readonly failure?: string | undefined;
}

/** @throws AdminError unless it says exactly one of both, ServerError if that is too large */
export function resultOf(
  { value, failure }: WrittenResult,
  { payloadRules }: Pick<AdminServices, "payloadRules">,
): InvocationResult {
  if ((value === undefined) === (failure === undefined)) {
    const fault = value === undefined ? "" : ", not both";
    throw new AdminError("INVALID_ARGUMENT", `Give a 'value' or a 'failure'${fault}`);
  }
  const payload = Buffer.from(failure ?? printJson(value));
  payloadRules.checkSize(payload);
  if (failure !== undefined) return { kind: "failure", failure: failureOf(REJECTED_CODE, failure) };
  return { kind: "success", value: payload };
}

/** Steps with a name, or the one at a place of the journal. */
export async function findSteps(
  { inspection }: Pick<AdminServices, "inspection">,
  question: StepsQuestion,
): Promise<readonly FoundStep[]> {
  const partitionId = inspection.partitionOf(question.id);
  const answer = await ask(inspection, "console.steps", { partitionId, ...question });
  return answer === undefined ? [] : decodeJson(answer);
}

/**
 * The step at a place of the journal, or the one with a name.
 *
 * @param prefersOpen of several with that name, those without a result
 * @throws AdminError if there is none, or several
 */
export async function findStep(
  services: Pick<AdminServices, "inspection">,
  question: StepsQuestion,
  prefersOpen = false,
): Promise<FoundStep> {
  const { id, step } = question;
  const all = await findSteps(services, question);
  const open = all.filter(({ isOpen }) => isOpen);
  const [first, ...others] = prefersOpen && open.length > 0 ? open : all;
  if (first === undefined) {
    const advice = `"stet invocations journal ${id}" lists its steps`;
    throw invalidField("step", `there is no step ${JSON.stringify(step)}; ${advice}`);
  }
  if (others.length === 0) return first;
  const places = [first, ...others].map(({ index }) => index).join(", ");
  throw invalidField("step", `several steps have this name: choose by number, such as ${places}`);
}
