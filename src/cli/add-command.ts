import { Command, Option } from "commander";
import { LANGUAGES, type Language } from "./new-command.ts";

export const PACKAGE_MANAGERS = ["npm", "pnpm", "yarn", "uv", "pip"] as const;

export type PackageManager = (typeof PACKAGE_MANAGERS)[number];

export interface AddCommandArguments {
  readonly folder: string;
  readonly language?: Language;
  readonly packageManager?: PackageManager;
  /** The interpreter into whose environment pip installs. */
  readonly python?: string;
  readonly install: boolean;
  readonly json?: boolean;
}

/** Creates `stet add`, which puts the library into an existing app. */
export function createAddCommand(run: (request: AddCommandArguments) => Promise<void>): Command {
  const language = new Option(
    "-l, --language <name>",
    "for a folder with both; JavaScript counts as typescript",
  );
  const manager = new Option("-p, --package-manager <name>", "by default, that of the lock file");
  return new Command("add")
    .description("Add the library to an app, or update it, and print the lines that mount it.")
    .argument("[folder]", "the folder of the app", ".")
    .addOption(language.choices(LANGUAGES))
    .addOption(manager.choices(PACKAGE_MANAGERS))
    .option("--python <path>", "for pip; by default, that of .venv, venv or the active environment")
    .option("--no-install", "only copy the library into vendor, for another package manager")
    .option("--json", "print the result as JSON")
    .addHelpText(
      "after",
      "\nExit code: 0 when the app has the library, 1 if the install fails, 2 if the command\n" +
        "cannot tell what to do. A failure restores the manifest, the lock file and vendor.",
    )
    .action(async (folder: string, options: Omit<AddCommandArguments, "folder">) => {
      await run({ folder, ...options });
    });
}
