/** The option `schedule` of a handler, and the metadata `stet.schedule` that it stands for. */
import type { Duration } from "@restatedev/restate-sdk/fetch";
import { listOf, printDuration, refuseUnknown } from "./checks.ts";

interface Settings {
  /** It is unique in the cluster. The default is `Service.handler`, followed by tenant and key. */
  readonly name?: string;
  /** An object needs a key. `{due}` stands for the due time, and is a workflow's default. */
  readonly key?: string;
  /** The scope of the calls, which a service with tenants needs. */
  readonly tenant?: string;
  /** Each call is up to this much later. */
  readonly jitter?: Duration;
  /** Says what happens if the previous call still runs. The default is `skip`. */
  readonly overlap?: "skip" | "queue-one" | "queue-all" | "cancel" | "allow";
  /** Says which times are called that passed while no node ran. The default is `last`. */
  readonly catchUp?: "none" | "last" | "all";
  readonly catchUpWindow?: Duration;
  readonly pauseAfterFailures?: number;
}

interface CronTiming {
  /** The fields are minute, hour, day, month and weekday: `0 9 * * MON-FRI`. */
  readonly cron: string;
  /** The default is UTC. Others have IANA names, such as `Europe/Berlin`. */
  readonly zone?: string;
  readonly every?: never;
  readonly offset?: never;
}

interface IntervalTiming {
  readonly every: Duration;
  readonly offset?: Duration;
  readonly cron?: never;
  readonly zone?: never;
}

/** Says when Stet calls a handler, and with which input. */
export type Schedule<Input = unknown> = Settings &
  (CronTiming | IntervalTiming) &
  (undefined extends Input ? { readonly input?: Input } : { readonly input: Input });

export interface ScheduleOption<Input = unknown> {
  /** Stet calls the handler at these times, once it is registered with `--apply-rules`. */
  readonly schedule?: NoInfer<Schedule<Input> | readonly Schedule<Input>[]>;
}

const OPTIONS =
  "cron, zone, every, offset, input, name, key, tenant, jitter, overlap, catchUp, catchUpWindow, " +
  "pauseAfterFailures";

/** The server checks the values when the handler is registered. */
export function scheduleMetadata(options: ScheduleOption, owner: string): Record<string, string> {
  if (!("schedule" in options)) return {};
  // A missing setting must not delete the schedule with the next deploy.
  if (options.schedule === undefined)
    throw new TypeError(`${owner} has no value for schedule. For no schedule, write []`);
  const all = listOf(options.schedule).map((each) => toJson(each, `${owner}: its schedule`));
  return all.length === 0 ? {} : { "stet.schedule": JSON.stringify(all) };
}

function toJson(schedule: Schedule, owner: string): object {
  if (typeof schedule !== "object" || schedule === null)
    throw new TypeError(`${owner} must be an object such as { cron: "0 3 * * *" }`);
  const { name, key, tenant, cron, zone, every, offset, jitter } = schedule;
  const { overlap, catchUp, catchUpWindow, pauseAfterFailures, input } = schedule;
  refuseUnknown(schedule, owner, OPTIONS);
  for (const [option, value] of Object.entries(schedule)) {
    if (value === undefined) throw new TypeError(`${owner} has no value for ${option}`);
  }
  if ((cron === undefined) === (every === undefined))
    throw new TypeError(`${owner} needs either cron or every`);
  return {
    name,
    key,
    scope: tenant,
    cron,
    zone,
    every: printDuration(every, "every"),
    offset: printDuration(offset, "offset"),
    jitter: printDuration(jitter, "jitter"),
    overlap,
    catch_up: catchUp,
    catch_up_window: printDuration(catchUpWindow, "catchUpWindow"),
    pause_after_failures: pauseAfterFailures,
    json: input,
  };
}
