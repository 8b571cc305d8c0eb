/** The JSON form in which users write schedules, shared by the API, schedule files and the CLI. */
import { z } from "zod";
import { describeValue } from "../shape-problem.ts";

const NAME_LENGTH_MAX = 200;
const TIMES_MAX = 1_000;

const duration = (what: string) =>
  z
    .string({ error: ({ input }) => `invalid type: ${describeValue(input)}, expected a duration` })
    .describe(`${what}, such as "30s" or "PT1H"`);

/** Schema of a schedule in a request. `read-schedule.ts` checks how the fields fit together. */
export const scheduleSchema = z.strictObject({
  name: z
    .string()
    .min(1)
    .max(NAME_LENGTH_MAX)
    // biome-ignore lint/suspicious/noControlCharactersInRegex: that is what it looks for
    .regex(/^[^\u0000-\u001f\u007f]*$/, "control characters are not allowed")
    .regex(/^(?!\.{1,2}$)/, "clients leave out . and .. of a path, so that it could not be changed")
    .describe("What it is called; unique in the cluster"),
  call: z
    .string()
    .describe("Service/handler, or Service/key/handler; {due} in the key is the due time"),
  json: z.unknown().optional().describe("Input of the handler, as JSON"),
  body: z.string().optional().describe("Input of the handler, as text, instead of json"),
  due_member: z.string().min(1).optional().describe("Member of json that gets the due time"),
  headers: z.record(z.string(), z.string()).optional(),
  scope: z.string().optional(),
  limit_key: z.string().optional(),
  cron: z
    .string()
    .optional()
    .describe("Minute, hour, day, month, weekday; a sixth field in front has seconds"),
  zone: z.string().optional().describe("IANA time zone of cron, at, start and end; UTC if absent"),
  every: duration("Time between two calls, instead of cron").optional(),
  offset: duration("Moves the times of every").optional(),
  at: z.array(z.string()).min(1).max(TIMES_MAX).optional().describe("Single times"),
  start: z.string().optional().describe("First time that may be due"),
  end: z
    .string()
    .optional()
    .describe("Last time that may be due; a date alone means all of that day"),
  times: z.int().min(1).optional().describe("Calls after which it is over"),
  jitter: duration("Each call is up to that much later").optional(),
  overlap: z
    .enum(["skip", "queue-one", "queue-all", "cancel", "allow"])
    .optional()
    .describe("What happens while the call before has not ended; skip if absent"),
  catch_up: z
    .enum(["none", "last", "all"])
    .optional()
    .describe("Which times are made up for that passed while no node ran; last if absent"),
  catch_up_window: duration("How old they may be with all; a day if absent").optional(),
  pause_after_failures: z.int().min(1).optional().describe("Failures in a row"),
  set: z.string().min(1).max(NAME_LENGTH_MAX).optional().describe("Schedules that belong together"),
});

export type ScheduleBody = z.output<typeof scheduleSchema>;
