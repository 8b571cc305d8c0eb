import { type Command, Option } from "commander";
import type { ContractReport } from "#core/api-types/operators";
import {
  type CommandRun,
  commandGroup,
  operatorCommand,
  withAction,
  withYesFlagInHelp,
} from "../../command.ts";
import { readFileOrStdin } from "../../read-input.ts";
import { renderTable } from "../table.ts";

export function contractsCommands(): Command {
  return commandGroup("contracts", "protobuf messages of services, for clients of gRPC", [
    setCommand("set", "give a service the messages of a descriptor set"),
    setCommand(
      "check",
      "check whether a descriptor set is a valid contract, and what would change",
    ),
    showCommand(),
    listCommand(),
    removeCommand(),
  ]);
}

interface SetOptions {
  readonly protobufService?: string;
  readonly key?: readonly string[];
  readonly force?: true;
}

function setCommand(name: "set" | "check", description: string): Command {
  const command = operatorCommand(name, description)
    .argument("<service>", "the service, by the name under which it is registered")
    .argument("<file>", "descriptor set, of protoc --include_imports --descriptor_set_out")
    .option("--protobuf-service <name>", "full name of the protobuf service, if several could do")
    .addOption(
      new Option(
        "--key <fields...>",
        "request fields with the key: order_id, order.id, or GetOrder:order.id for one method; " +
          "kept from before unless given",
      ),
    );
  if (name === "set")
    command.option("--force", "also if clients of the present contract will fail");
  return withAction<SetOptions>(command, async (run) => {
    const [service = "", file = ""] = run.parameters;
    const { protobufService, key, force } = run.options;
    const request = {
      service,
      protobufService,
      keys: key?.flatMap((fields) => fields.split(",")),
      descriptorSet: (await readFileOrStdin(file)).toString("base64"),
      isForced: force === true,
      isDryRun: name === "check",
    };
    const contract = await run.cluster.call<ContractReport>("contracts.set", request);
    reportContract(run, contract);
  });
}

function showCommand(): Command {
  const command = operatorCommand(
    "show",
    "show the methods of a contract, and their handlers",
  ).argument("<service>", "the service that has it");
  return withAction(command, async (run) => {
    const [service] = run.parameters;
    reportContract(run, await run.cluster.call<ContractReport>("contracts.show", { service }));
  });
}

function listCommand(): Command {
  const command = operatorCommand("list", "show all contracts");
  return withAction(command, async (run) => {
    const reply = await run.cluster.call<{ readonly contracts: readonly ContractReport[] }>(
      "contracts.list",
    );
    run.report(reply, () =>
      renderTable(
        ["SERVICE", "PROTOBUF-SERVICE", "METHODS", "REVISION", "UPDATED", "REMARKS"],
        reply.contracts.map((contract) => [
          contract.service,
          contract.protobufService,
          contract.methods.length,
          contract.revision,
          new Date(contract.updatedAtMs).toISOString(),
          contract.remarks.length,
        ]),
      ),
    );
  });
}

function removeCommand(): Command {
  const command = withYesFlagInHelp(
    operatorCommand("remove", "remove the contract of a service; the service itself stays"),
  ).argument("<service>", "the service that has it");
  return withAction(command, async (run) => {
    const [service = ""] = run.parameters;
    const contract = await run.cluster.call<ContractReport>("contracts.show", { service });
    const { protobufService } = contract;
    await run.confirm(`Clients of ${protobufService} are refused from then on.`);
    await run.cluster.call("contracts.remove", { service });
    run.report({ service, protobufService }, `${service} has no contract any more`);
  });
}

function reportContract(run: CommandRun, contract: ContractReport): void {
  const { service, protobufService, revision, methods, remarks } = contract;
  run.report(contract, () => {
    const rows = methods.map(({ name, handler, input, output, key }) => [
      name,
      handler,
      input,
      output,
      key,
    ]);
    const table = renderTable(["METHOD", "HANDLER", "INPUT", "OUTPUT", "KEY"], rows);
    const notes = remarks.map((remark) => `\n${remark}`).join("");
    return `${protobufService} stands for ${service}, revision ${revision}\n${table}${notes}`;
  });
}
