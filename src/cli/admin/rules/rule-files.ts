/** `stet rules apply` and `stet rules export`: rules that are kept in a file. */
import type { Command } from "commander";
import { stringify as printToml } from "smol-toml";
import { urlPath } from "#base/url-path";
import type { DeclaredSetChange } from "#core/api-types/schedules";
import { RULES_KIND } from "#platform/config/declaration-file";
import { adminCommand, withAction } from "../../command.ts";
import { notFound } from "../../operator/operator-error.ts";
import { type ApplyOptions, applyDeclaredSetFile, createApplyCommand } from "../declared-sets.ts";
import { flowSettingsOf, type RuleRow, readRules } from "./read-rules.ts";

interface AppliedRules {
  readonly changes: readonly DeclaredSetChange[];
  readonly warnings?: readonly string[];
}

export function applyRulesCommand(): Command {
  return withAction<ApplyOptions>(createApplyCommand(RULES_KIND), async (run) => {
    let warnings: readonly string[] = [];
    await applyDeclaredSetFile(run, RULES_KIND, async (set, body) => {
      const query = { dry_run: run.options.dryRun, replace: run.options.replace };
      const path = urlPath`/stet/rule-sets/${set}`;
      const applied = await run.client.call<AppliedRules>(path, { method: "PUT", query, body });
      warnings = applied.warnings ?? [];
      return applied.changes;
    });
    for (const warning of warnings) run.note(`Warning: ${warning}`);
  });
}

export function exportRulesCommand(): Command {
  const command = adminCommand("export", "print the rules as a file for `stet rules apply`").option(
    "--set <name>",
    "only the rules of this set",
  );
  return withAction<{ readonly set?: string }>(command, async (run) => {
    const { set } = run.options;
    const all = (await readRules(run.client)).rules;
    const rules = all.filter((rule) => set === undefined || rule.set === set);
    if (set !== undefined && rules.length === 0) {
      throw notFound(
        `No rule belongs to the set ${set}`,
        "`stet rules list --extra` shows the sets",
      );
    }
    const sets = [...new Set(rules.flatMap((rule) => rule.set ?? []))];
    const file = { set: sets.length === 1 ? sets[0] : undefined, rules: rules.map(declarationOf) };
    run.report(file, () => printToml(file).trimEnd());
    if (sets.length > 1)
      run.note(`These rules are of several sets: ${sets.join(", ")}. --set exports one`);
  });
}

function declarationOf(rule: RuleRow): object {
  const { pattern, description, concurrency, disabled } = rule;
  return {
    pattern,
    description,
    concurrency,
    ...flowSettingsOf(rule),
    permit_units: rule.permit_units,
    disabled: disabled || undefined,
  };
}
