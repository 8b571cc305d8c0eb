/** Contracts on a node: where they are kept, who may ask for them, and the folder that has some. */

import { ContractDesk, ContractRegistry, type ContractRequest } from "#api/contracts/index";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { ServiceName } from "#base/service-table";
import type { Cluster, NodeCalls } from "#cluster";
import { ServerError } from "#core/errors/index";
import type { SchemaRegistry } from "#runtime/schema/index";
import { ContractFolder } from "./contract-folder.ts";
import { measuredMetadata } from "./metrics/metrics.ts";
import type { NodeOptions } from "./options.ts";

/** Contracts as the parts of a node use them. */
export interface NodeContracts {
  readonly registry: ContractRegistry;
  readonly desk: ContractDesk;
  close(): void;
}

/** Follows the contracts of the cluster, and lets commands change them. */
export async function openContracts(
  { configuration, world, logger, metrics }: NodeOptions,
  { cluster, registry: schema }: { readonly cluster: Cluster; readonly registry: SchemaRegistry },
): Promise<NodeContracts> {
  const ownLogger = logger.child({ component: "schema" });
  const registry = await ContractRegistry.open({
    documents: measuredMetadata(cluster.metadata, metrics),
    logger: ownLogger,
  });
  const desk = new ContractDesk({
    contracts: registry,
    schema: () => schema.view(),
    clock: world.clock,
  });
  registerCommands(cluster.calls, desk);
  const path = configuration.ingress.contractsFolder;
  const folder =
    path === undefined
      ? undefined
      : new ContractFolder({ path, desk, scheduler: world.scheduler, logger: ownLogger });
  return {
    registry,
    desk,
    close: () => {
      folder?.close();
      registry.close();
    },
  };
}

/** What `stet contracts` sends; everything may be missing. */
type Command = Partial<
  Omit<ContractRequest, "descriptorSet"> & {
    /** In base64. */
    readonly descriptorSet: string;
    readonly isDryRun: boolean;
  }
>;

type ContractService = Extract<ServiceName, `contracts.${string}`>;

function registerCommands(calls: NodeCalls, desk: ContractDesk): void {
  const register = (
    service: ContractService,
    answer: (command: Command) => Promise<unknown>,
  ): void => {
    calls.register(service, async (payload) => {
      const command = decodeJson<Command>(payload);
      return encodeJson((await answer(command)) ?? {});
    });
  };
  register("contracts.list", async () => ({ contracts: await desk.list() }));
  register("contracts.show", (command) => desk.show(serviceOf(command)));
  register("contracts.remove", (command) => desk.remove(serviceOf(command)));
  register("contracts.set", (command) => {
    const { protobufService, keys, descriptorSet = "", isForced = false, isDryRun } = command;
    const bytes = Buffer.from(descriptorSet, "base64");
    const request = { protobufService, keys, descriptorSet: bytes, isForced };
    return desk.set({ ...request, service: serviceOf(command) }, isDryRun === true);
  });
}

function serviceOf({ service }: Command): string {
  if (typeof service === "string" && service !== "") return service;
  throw new ServerError("INVALID_ARGUMENT", "name the service");
}
