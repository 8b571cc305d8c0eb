import { Command, Option } from "commander";

export const LANGUAGES = ["typescript", "python"] as const;
const TEMPLATE_NAMES = ["greeter", "agent"] as const;

export type Language = (typeof LANGUAGES)[number];
export type TemplateName = (typeof TEMPLATE_NAMES)[number];

export interface NewCommandArguments {
  readonly folder: string;
  readonly language: Language;
  readonly template: TemplateName;
  readonly install: boolean;
}

/** Creates `stet new`, which generates a project folder with a first service. */
export function createNewCommand(run: (request: NewCommandArguments) => Promise<void>): Command {
  const language = new Option("-l, --language <name>", "in which the service is written")
    .choices(LANGUAGES)
    .default("typescript");
  const template = new Option(
    "-t, --template <name>",
    "one handler, or a web chat for many tenants",
  )
    .choices(TEMPLATE_NAMES)
    .default("greeter");
  return new Command("new")
    .description("Create a folder with a first service, which stet dev starts.")
    .argument("<folder>", "such as shop; it must be new or empty")
    .addOption(language)
    .addOption(template)
    .option("--no-install", "create the files only, and get no packages")
    .action(async (folder: string, options: Omit<NewCommandArguments, "folder">) => {
      await run({ folder, ...options });
    });
}
