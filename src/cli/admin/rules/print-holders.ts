import type { SlotHolder } from "#core/api-types/limit-usage";
import type { CommandRun } from "../../command.ts";

/**
 * Renders the invocations that hold each limit's slots as a table, preceded by a blank line.
 * Returns no lines if there are no holders.
 */
export function renderSlotHolders(
  holders: readonly (readonly [level: string, holder: SlotHolder])[],
  { table, times }: Pick<CommandRun, "table" | "times">,
): readonly string[] {
  const rows = holders.map(([level, { id, target, kind, since, lease_until, doing }]) => [
    level,
    id,
    target,
    lease_until === null ? kind : `${kind}, leased`,
    times.at(since ?? undefined),
    doing,
  ]);
  const head = ["LEVEL", "HELD BY", "TARGET", "AS", "SINCE", "WHICH"];
  return rows.length === 0 ? [] : ["", table(head, rows)];
}
