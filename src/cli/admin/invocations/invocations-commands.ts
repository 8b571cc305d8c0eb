import type { Command } from "commander";
import { commandGroup } from "../../command.ts";
import { changeInvocationsCommands } from "./change-invocations.ts";
import { describeInvocationCommand, journalCommand } from "./describe-invocation.ts";
import { listInvocationsCommand } from "./list-invocations.ts";
import { operationsCommands } from "./operations.ts";
import { rerunCommand } from "./rerun.ts";
import { invocationTimingCommand } from "./timing.ts";

export function invocationsCommands(): Command {
  return commandGroup("invocations", "calls of handlers: show, end, pause, restart them", [
    listInvocationsCommand(),
    describeInvocationCommand(),
    journalCommand(),
    invocationTimingCommand(),
    ...changeInvocationsCommands(),
    rerunCommand(),
    operationsCommands(),
  ]);
}
