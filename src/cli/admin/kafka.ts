/** The original's commands for Kafka: lists that are empty, and a refusal that says what to do. */
import type { Command } from "commander";
import { adminCommand, commandGroup, runs, watchedCommand } from "../command.ts";
import { OperatorError } from "../operator/operator-error.ts";

const REFUSED: readonly (readonly [name: string, alias?: string])[] = [
  ["create"],
  ["describe", "get"],
  ["edit"],
  ["patch"],
  ["delete", "rm"],
];

/** `stet kafka-clusters` and `stet subscriptions` */
export function kafkaCommands(): Command[] {
  const subscriptions = kafkaGroup("subscriptions", "subscriptions");
  return [subscriptions.alias("sub")];
}

function kafkaGroup(name: string, field: string): Command {
  const list = watchedCommand("list", "list them: there are none yet")
    .alias("ls")
    .option("--source <uri>", "only those that read from there")
    .option("--sink <uri>", "only those that call this handler");
  const listing = runs(list, async (run) => {
    const answer = await run.client.call<Record<string, readonly unknown[]>>(`/${name}`);
    run.report(answer, answer[field]?.length === 0 ? "There are none" : JSON.stringify(answer));
  });
  const others = REFUSED.filter(([verb]) => name !== "subscriptions" || !/edit|patch/.test(verb));
  const refusing = others.map(([verb, alias]) => {
    const command = adminCommand(verb, "refused: Stet does not read from Kafka yet")
      .argument("[words...]")
      .allowUnknownOption();
    if (alias !== undefined) command.alias(alias);
    return runs(command, refuse);
  });
  return commandGroup(name, "for Kafka, from which Stet cannot read yet", [listing, ...refusing]);
}

function refuse(): never {
  throw new OperatorError("NOT_SUPPORTED", "Stet does not read from Kafka yet", {
    advice:
      "Let your own consumer call the ingress, with topic, partition and offset as " +
      "idempotency key",
  });
}
