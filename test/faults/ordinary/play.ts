/** Finds scenarios, and runs one with one server. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { Target } from "#fixtures/node-process";
import type { Outcome, Scenario } from "./scenario.ts";
import { Stage } from "./stage.ts";

/** A scenario with the name of its file. */
export interface NamedScenario extends Scenario {
  readonly name: string;
}

const FOLDER = join(import.meta.dirname, "scenarios");

/** Reads all scenarios, in order of their names. */
export async function findScenarios(): Promise<readonly NamedScenario[]> {
  const files = readdirSync(FOLDER).filter((file) => file.endsWith(".ts"));
  return await Promise.all(
    files.sort().map(async (file) => {
      const { scenario } = (await import(join(FOLDER, file))) as { readonly scenario?: Scenario };
      if (scenario === undefined) throw new Error(`${file} exports no scenario`);
      return { name: file.slice(0, -".ts".length), ...scenario };
    }),
  );
}

/** Runs a scenario; one that throws has a check that does not hold. */
export async function play(
  scenario: NamedScenario,
  { target, isShort }: { readonly target: Target; readonly isShort: boolean },
): Promise<Outcome> {
  const stage = new Stage(target, isShort);
  try {
    await scenario.run(stage);
    if (stage.checks.length === 0) stage.check("something was checked", false);
  } catch (error) {
    stage.check(
      "it runs to its end",
      false,
      error instanceof Error ? [error.message, error.cause ?? []].flat().join(": ") : String(error),
    );
  } finally {
    await stage.dispose();
  }
  const { checks, readings } = stage;
  return { name: scenario.name, target, checks, readings };
}
