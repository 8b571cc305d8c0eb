/** Handles the requests of `stet contracts` on the node port. */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { NodeRpcServiceName } from "#base/service-table";
import type { NodeCalls } from "#cluster";
import { ServerError } from "#core/errors/index";
import type { ContractService } from "./contract-service.ts";
import type { SetContractRequest } from "./read-contract.ts";

/** A request from `stet contracts`. Any field may be missing. */
type Command = Partial<
  Omit<SetContractRequest, "descriptorSet"> & {
    /** The descriptor set, in base64. */
    readonly descriptorSet: string;
    readonly isDryRun: boolean;
  }
>;

type ContractCommand = Extract<NodeRpcServiceName, `contracts.${string}`>;

export function registerContractCommands(calls: NodeCalls, service: ContractService): void {
  const register = (
    name: ContractCommand,
    answer: (command: Command) => Promise<unknown>,
  ): void => {
    calls.register(name, async (payload) => {
      const command = decodeJson<Command>(payload);
      return encodeJson((await answer(command)) ?? {});
    });
  };
  register("contracts.list", async () => ({ contracts: await service.list() }));
  register("contracts.show", (command) => service.show(serviceOf(command)));
  register("contracts.remove", (command) => service.remove(serviceOf(command)));
  register("contracts.set", (command) => {
    const { protobufService, keys, descriptorSet = "", isForced = false, isDryRun } = command;
    const bytes = Buffer.from(descriptorSet, "base64");
    const request = { protobufService, keys, descriptorSet: bytes, isForced };
    return service.set({ ...request, service: serviceOf(command) }, isDryRun === true);
  });
}

function serviceOf({ service }: Command): string {
  if (typeof service === "string" && service !== "") return service;
  throw new ServerError("INVALID_ARGUMENT", "name the service");
}
