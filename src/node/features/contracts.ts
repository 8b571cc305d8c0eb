import { registerContractCommands } from "#api/contracts/commands";
import { ContractFolderPoller } from "#api/contracts/contract-folder";
import { ContractRegistry, ContractService } from "#api/contracts/index";
import type { NodeParts } from "../feature.ts";
import { findTemplateMismatches } from "../partition-rules.ts";

/** Watches the cluster's contracts, and lets admin routes, commands and a folder change them. */
export async function openContracts(parts: NodeParts) {
  const { clock, scheduler } = parts.world;
  const logger = parts.logger.child({ component: "schema" });
  const unwatch = parts.registry.onChange((snapshot) => {
    parts.conditions.replace("TEMPLATE_UNMATCHED", findTemplateMismatches(snapshot));
  });
  const registry = await ContractRegistry.open({
    documents: parts.documents,
    logger,
    onChange: (contracts) => parts.registry.setContracts(contracts),
  });
  const schema = () => parts.registry.view();
  const contracts = new ContractService({ contracts: registry, schema, clock });
  registerContractCommands(parts.cluster.calls, contracts);
  const path = parts.configuration.ingress.contractsFolder;
  const folder =
    path === undefined
      ? undefined
      : new ContractFolderPoller({ path, contracts, scheduler, logger });
  return {
    registry,
    routeServices: { contracts },
    close() {
      unwatch();
      folder?.close();
      registry.close();
    },
  };
}
