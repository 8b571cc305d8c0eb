/** The schema of a gradual release in requests, both for a registration and for a later change. */
import { z } from "zod";
import type { RequestedReleaseSettings } from "#runtime/schema/release-changes";
import { durationSchema } from "./duration-schema.ts";

const STEPS_MAX = 20;
const STEP_MS_MAX = 30 * 24 * 3_600_000;

const steps = z
  .array(z.number().gt(0).max(100))
  .min(1)
  .max(STEPS_MAX)
  .refine((all) => all.every((each, at) => each > (all[at - 1] ?? 0)) && all[0] !== 100, {
    error: "expected rising shares in percent that begin below 100, such as [5, 25, 50]",
  })
  // Drop a final rollout step of 100 %, because promoting the release sends all calls to the new
  // deployment anyway.
  .transform((all) => all.filter((each) => each < 100));

export const releaseSchema = z
  .strictObject({
    percent: z
      .number()
      .min(0)
      .max(100)
      .optional()
      .describe("A share that stays until it is changed"),
    steps: steps.optional().describe("In place of `percent`: the shares that Stet goes through"),
    step_time: durationSchema()
      .refine(
        (ms = 1_000) => ms >= 1_000 && ms <= STEP_MS_MAX,
        "expected a duration from 1s to 30d",
      )
      .describe("How long each step lasts at least"),
    min_calls: z.int().min(1).max(1e9).optional().describe("Successful calls that each step needs"),
    auto_rollback: z.boolean().optional().describe("Roll back if the new side is clearly worse"),
    max_slowdown: z
      .number()
      .min(1.1)
      .max(1e6)
      .optional()
      .describe("Slower by this factor is worse"),
  })
  .refine((body) => body.percent === undefined || body.steps === undefined, {
    error: "give `percent` or `steps`, and not both",
  });

export function releaseOptionsOf(body: z.output<typeof releaseSchema>): RequestedReleaseSettings {
  const options = {
    percent: body.percent,
    steps: body.steps,
    stepMs: body.step_time,
    callsMin: body.min_calls,
    rollsBack: body.auto_rollback,
    slowdownMax: body.max_slowdown,
  } satisfies Record<keyof RequestedReleaseSettings, unknown>;
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}
