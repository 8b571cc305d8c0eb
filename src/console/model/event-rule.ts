import type { EventRule } from "#core/api-types/events";

const OF_RUNS = { completed: "has succeeded", failed: "has failed", paused: "is paused" };
const OF_RELEASES = { promoted: "is promoted", "rolled-back": "is rolled back" };

/**
 * Describes when a rule sends an event: `Cart/add has failed, or a release of Cart is rolled back`.
 */
export function describeEventRuleTriggers({ service, handler, on }: EventRule): string {
  const clause = (subject: string, verbs: Readonly<Record<string, string>>) => {
    const meant = on.flatMap((each) => verbs[each] ?? []);
    return meant.length === 0 ? [] : `${subject} ${meant.join(" or ")}`;
  };
  const release = service === "*" ? "a release" : `a release of ${service}`;
  return [clause(`${service}/${handler}`, OF_RUNS), clause(release, OF_RELEASES)]
    .flat()
    .join(", or ");
}
