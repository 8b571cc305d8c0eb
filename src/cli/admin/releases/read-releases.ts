/** Finds the gradual release that a command applies to. */
import { urlPath } from "#base/url-path";
import type { ReleaseList, ReleaseReply, ReleaseState } from "#core/api-types/releases";
import type { CommandRun } from "../../command.ts";
import { notFound, OperatorError, usageError } from "../../operator/operator-error.ts";

const RELEASES = "/stet/releases";

/** The argument of all commands that apply to a single release. */
export const DEPLOYMENT_ARGUMENT = [
  "[deployment]",
  "id of the new deployment; may be left out if only one release fits",
] as const;

export function releasePath(id: string): string {
  return RELEASES + urlPath`/${id}`;
}

/** Returns all releases, newest first. */
export async function readReleases({ client }: CommandRun): Promise<readonly ReleaseReply[]> {
  const list = await client.find<ReleaseList>(RELEASES);
  if (list !== undefined) return list.releases;
  const text = "This node has no gradual releases";
  throw new OperatorError("NOT_SUPPORTED", text, { exitCode: 2, advice: "Upgrade all nodes" });
}

/**
 * Returns the gradual release that the command's argument names. Without an argument, returns the
 * only release that is in one of the given states.
 * @param choices sets of states, in order of preference
 */
export async function chooseRelease(
  run: CommandRun,
  ...choices: readonly (readonly ReleaseState[])[]
): Promise<ReleaseReply> {
  const [id] = run.parameters;
  if (id !== undefined) return run.client.call(releasePath(id));
  const all = await readReleases(run);
  const last = [...Map.groupBy(all, (each) => each.deployment_id).values()].flatMap(
    ([newest]) => newest ?? [],
  );
  for (const states of choices) {
    const [first, ...others] = last.filter(({ state }) => states.includes(state));
    if (first === undefined) continue;
    if (others.length === 0) return first;
    const names = [first, ...others].map((each) => `${each.deployment_id} (${each.address})`);
    throw usageError(`Several releases fit. Name one of them: ${names.join(", ")}`);
  }
  const wanted = choices[0]?.[0]?.replace("-", " ");
  throw notFound(`No release is ${wanted}`, undefined, "RELEASE_NOT_FOUND");
}

/**
 * Selects a release for read-only commands: a running release if there is any, otherwise a finished
 * release.
 */
export function chooseRunningOrEndedRelease(run: CommandRun): Promise<ReleaseReply> {
  return chooseRelease(run, ["running"], ["promoted", "rolled-back", "superseded"]);
}
