/**
 * Parses the results that operators enter for awakeables, promises and steps, and finds the steps
 * that they name.
 */
import { z } from "zod";
import { decodeJson } from "#base/json-bytes";
import { printJson } from "#base/json-text";
import { failureOf, type InvocationResult } from "#core/model/index";
import { AdminError, invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { queryPartition } from "../views/inspectors.ts";
import type { FoundStep, StepsQuery } from "../views/journal-view.ts";

/** Failure code that the handler sees. The ingress uses the same code for a rejection. */
const REJECTED_CODE = 500;

export const operatorResultSchemas = {
  value: z.unknown().optional().describe("Any JSON"),
  failure: z.string().optional().describe("Message of the failure that the handler sees"),
};

export const stepSelectorSchema = z.union([z.int().min(0), z.string()]).optional();

interface WrittenResult {
  readonly value?: unknown;
  readonly failure?: string | undefined;
}

/**
 * Parses the result that an operator supplies for an awakeable, promise or step.
 * @throws AdminError unless exactly one of `value` and `failure` is given
 * @throws ServerError if the value or failure is too large
 */
export function parseOperatorResult(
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

/** Returns the steps with the given name, or the step at the given journal index. */
export async function findSteps(
  { inspection }: Pick<AdminServices, "inspection">,
  query: StepsQuery,
): Promise<readonly FoundStep[]> {
  const partitionId = inspection.partitionOf(query.id);
  const answer = await queryPartition(inspection, "console.steps", { partitionId, ...query });
  return answer === undefined ? [] : decodeJson(answer);
}

/**
 * Returns the single step with the given journal index or name.
 *
 * @param prefersOpen if several steps have the name, consider only those without a result, if any
 * @throws AdminError if no step matches, or several do
 */
export async function findStep(
  services: Pick<AdminServices, "inspection">,
  query: StepsQuery,
  prefersOpen = false,
): Promise<FoundStep> {
  const { id, step } = query;
  const all = await findSteps(services, query);
  const open = all.filter(({ isOpen }) => isOpen);
  const [first, ...others] = prefersOpen && open.length > 0 ? open : all;
  if (first === undefined) {
    const advice = `"stet invocations journal ${id}" lists its steps with their numbers`;
    throw invalidField("step", `there is no step ${JSON.stringify(step)}; ${advice}`);
  }
  if (others.length === 0) return first;
  const indexes = [first, ...others].map(({ index }) => index).join(", ");
  throw invalidField("step", `several steps have this name: choose by number, such as ${indexes}`);
}
