import type { StreamAddress } from "#core/model/index";
import { formatAllows } from "#core/records/formats";

/**
 * Refuses stream names that begin with `@` until the upgrade is finished. Nodes of earlier versions
 * could neither read nor delete a stream like `@acme/@beta/ada`.
 */
export function findStreamNameUpgradeProblem(
  { name }: StreamAddress,
  format: number,
): string | undefined {
  if (!name.startsWith("@") || formatAllows(format, "confined-scopes")) return undefined;
  return 'The name of a stream can begin with "@" after "stet cluster finish-upgrade"';
}
