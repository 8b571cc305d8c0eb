import { z } from "zod";
import { choice, decimal, duration, integer, integerOrUnlimited, toggle } from "./leaf.ts";

const DAY_MS = 86_400_000;

const retryPolicySchema = z.strictObject({
  "initial-interval": duration()
    .default(500)
    .describe("Delay before the first retry of a handler."),
  "exponentiation-factor": decimal({ min: 1 })
    .default(2)
    .describe("Factor by which each delay is longer than the one before; 1 keeps them equal."),
  "max-attempts": integerOrUnlimited({ min: 1 })
    .default(70)
    .describe(
      "Number of attempts of a failing handler, including the first. After the last one, " +
        "on-max-attempts decides. With the other defaults, 70 attempts take about an hour.",
    ),
  "max-interval": duration()
    .default(60_000)
    .describe(
      "Longest delay between two attempts. After you repair a service, its invocations resume " +
        "within this time, unless they kept losing their worker. With the default intervals, " +
        "the end of an outage starts them earlier.",
    ),
  "on-max-attempts": choice(["pause", "kill"])
    .default("pause")
    .describe(
      "What happens after the last attempt. pause: the invocation waits until an operator " +
        "resumes it, and later calls of the same object wait too. kill: it fails, and its caller " +
        "gets the error.",
    ),
});

/** Returns the description of a setting that caps a duration that deployments may choose. */
function ceiling(subject: string): string {
  const rule = "Stet reduces longer ones to this. No limit when unset.";
  return `Longest ${subject} that a deployment can request; ${rule}`;
}

/** Root-level keys: the defaults and maxima for invocation options that deployments may set. */
export const invocationShape = {
  "default-retry-policy": retryPolicySchema.prefault({}),
  "max-retry-policy-max-attempts": integer({ min: 1 })
    .optional()
    .describe(
      "Most attempts that a deployment can request; Stet reduces higher values to this. No " +
        "limit when unset.",
    ),
  "default-journal-retention": duration()
    .default(DAY_MS)
    .describe(
      "How long Stet keeps the steps of an ended invocation. During that time you can look at " +
        "them and restart the invocation. A longer time takes more disk space; 0s keeps none.",
    ),
  "max-journal-retention": duration().optional().describe(ceiling("retention of journals")),
  "default-idempotency-retention": duration()
    .default(DAY_MS)
    .describe(
      "How long Stet keeps the result of a call with an idempotency key. A client that repeats " +
        "the call within that time gets this result; later the handler runs again.",
    ),
  "max-idempotency-retention": duration()
    .optional()
    .describe(ceiling("retention of results with an idempotency key")),
  "default-workflow-completion-retention": duration()
    .default(DAY_MS)
    .describe(
      "How long Stet keeps the result, the state and the promises of an ended workflow. During " +
        "that time, its key cannot run again.",
    ),
  "max-workflow-completion-retention": duration()
    .optional()
    .describe(ceiling("retention of ended workflows")),
  "disable-controlled-idempotent-sharding": toggle()
    .default(false)
    .describe("Tells clients that the cluster does not have this feature; changes nothing else."),
  "experimental-enable-vqueues": toggle()
    .default(true)
    .describe(
      "Allow scopes, limit keys and rules for how many calls run at a time. false refuses calls " +
        "that use them.",
    ),
  "experimental-enable-protocol-v7": toggle()
    .default(true)
    .describe(
      "Use version 7 of the service protocol with deployments that know it. false keeps new " +
        "invocations on version 6, for instance while an SDK has trouble with it.",
    ),
  "experimental-enable-scoped-virtual-objects": toggle()
    .default(true)
    .describe("Allow scopes on calls of virtual objects too."),
  "experimental-enable-unique-random-seeds": toggle()
    .default(false)
    .describe("Tells clients that the cluster has this feature; changes nothing else."),
};
