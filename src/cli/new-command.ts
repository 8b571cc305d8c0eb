import { Command, Option } from "commander";

export interface NewCommandArguments {
  readonly folder: string;
  readonly language: "typescript" | "python";
  readonly install: boolean;
}

/** Creates `stet new`, which generates a project folder with a first service. */
export function createNewCommand(run: (request: NewCommandArguments) => Promise<void>): Command {
  const language = new Option("-l, --language <name>", "in which the service is written")
    .choices(["typescript", "python"])
    .default("typescript");
  return new Command("new")
    .description("Create a folder with a first service, which stet dev starts.")
    .argument("<folder>", "such as shop; it must be new or empty")
    .addOption(language)
    .option("--no-install", "create the files only, and get no packages")
    .action(async (folder: string, options: Omit<NewCommandArguments, "folder">) => {
      await run({ folder, ...options });
    });
}
