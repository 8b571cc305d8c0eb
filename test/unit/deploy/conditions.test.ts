// Conditions that deserve one have an alert, in the words of the table; `UPDATE=1` writes them.
import { writeFileSync } from "node:fs";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import type { ConditionKind } from "#base/condition-table";
import { CONDITION_KINDS } from "#core/conditions/condition-table";
import { readDeployFile } from "../../fixtures/deploy/files.ts";

const FILE = "monitoring/condition-alerts.yaml";
const HEADER = `# From src/core/conditions/condition-table.ts: the problems that nodes report.
groups:
  - name: stet-conditions
    rules:
`;

/** `STORAGE_FULL` as `StetStorageFull`. */
function alertName(code: string): string {
  const words = code.toLowerCase().split("_");
  return `Stet${words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join("")}`;
}

function renderAlert(code: string, kind: ConditionKind): string {
  const { severity, meaning, action, alertAfter } = kind;
  const expression = `max by (cluster_name, node_name) (stet_condition{code="${code}"}) > 0`;
  return `      - alert: ${alertName(code)}
        expr: ${expression}
        for: ${alertAfter}
        labels: { severity: ${severity} }
        annotations:
          summary: ${quote(`{{ $labels.node_name }}: ${meaning}`)}
          description: ${quote(action)}
`;
}

/** As the formatter has it: double quotes, unless the text has some itself. */
function quote(text: string): string {
  if (!/["\\]/.test(text)) return `"${text}"`;
  return `'${text.replaceAll("'", "''")}'`;
}

test("the alerts are those of the table of conditions", () => {
  const kinds: readonly (readonly [string, ConditionKind])[] = Object.entries(CONDITION_KINDS);
  const alerts = kinds
    .filter(([, { alertAfter }]) => alertAfter !== undefined)
    .map(([code, kind]) => renderAlert(code, kind));
  const expected = HEADER + alerts.join("");

  if (process.env["UPDATE"] === "1") {
    writeFileSync(fileURLToPath(new URL(`../../../deploy/${FILE}`, import.meta.url)), expected);
  }

  expect(readDeployFile(FILE)).toBe(expected);
});
