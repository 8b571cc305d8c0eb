import { type AuditRow, auditClientAddress, formatAuditDetails } from "#core/api-types/audit";
import { oneLine, shortenIds } from "../../model/format.ts";
import { StateIcon } from "../../parts/state-icon.tsx";
import { Time } from "../../parts/time.tsx";

/** Maps each audit result to the run state whose icon it uses. */
const MARKS: Readonly<Record<AuditRow["result"], string>> = {
  done: "succeeded",
  refused: "failed",
  failed: "failing",
  unknown: "waiting",
};

export function AuditLine(row: AuditRow) {
  const { time, target = "", result, error, count } = row;
  return (
    <>
      <span class="what">
        <StateIcon state={MARKS[result]} label={result} />{" "}
        <b class="users">{oneLine(auditCallerLabel(row), 80)}</b>
      </span>
      <span class="says users">
        {auditOperationLabel(row)} <span class="soft">{oneLine(shortenIds(target), 120)}</span>
        {error !== undefined && <span class="tone-failed"> {error}</span>}
        {count !== undefined && ` ${count} times`}
        <span class="soft"> {oneLine(shortenIds(formatAuditDetails(row)), 160)}</span>
      </span>
      <span class="from soft users">{oneLine(auditClientAddress(row) ?? "", 60)}</span>
      <span class="took number">
        <Time at={time} />
      </span>
    </>
  );
}

export function auditCallerLabel({ identity, proof }: AuditRow): string {
  if (proof === "open") return "anyone";
  return identity ?? "a stranger";
}

/** Returns the operation in words, such as `cancel invocation`. */
export function auditOperationLabel({ operation, dry_run }: AuditRow): string {
  return `${operation.replaceAll("_", " ")}${dry_run ? " (dry run)" : ""}`;
}
