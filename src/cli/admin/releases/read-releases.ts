/** Finds the release that a command is about. */
import { urlPath } from "#base/url-path";
import type { ReleaseList, ReleaseReply, ReleaseState } from "#core/api-types/releases";
import type { Run } from "../../command.ts";
import { notFound, OperatorError, usageError } from "../../operator/operator-error.ts";

const RELEASES = "/stet/releases";

/** The argument of all commands that are about one release. */
export const DEPLOYMENT = [
  "[deployment]",
  "id of the new deployment; may be left out if only one release fits",
] as const;

export function pathOf(id: string): string {
  return RELEASES + urlPath`/${id}`;
}

/** Newest first. */
export async function readReleases({ client }: Run): Promise<readonly ReleaseReply[]> {
  const list = await client.find<ReleaseList>(RELEASES);
  if (list !== undefined) return list.releases;
  const text = "This node has no gradual releases";
  throw new OperatorError("NOT_SUPPORTED", text, { exitCode: 2, advice: "Upgrade all nodes" });
}

/**
 * The release that was named, or else the only one that fits.
 *
 * @param choices states that fit; a later choice counts only if no release fits an earlier one
 */
export async function chooseRelease(
  run: Run,
  ...choices: readonly (readonly ReleaseState[])[]
): Promise<ReleaseReply> {
  const [id] = run.parameters;
  if (id !== undefined) return run.client.call(pathOf(id));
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

/** For commands that only look. */
export function chooseAnyRelease(run: Run): Promise<ReleaseReply> {
  return chooseRelease(run, ["running"], ["promoted", "rolled-back", "superseded"]);
}
