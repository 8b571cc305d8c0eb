import type { Command } from "commander";
import { formatMetadataReports, type ServiceReply } from "#core/api-types/registry";
import type { VersionReply } from "#core/api-types/server";
import { mcpClientSetupOf, toolsOf } from "#core/api-types/tools";
import { type CommandRun, watchableCommand, withAction } from "../../command.ts";
import {
  deploymentAddressOf,
  handlerTableRows,
  readDeployment,
  readDeployments,
  readService,
  readServices,
  serviceKindOf,
} from "../registry.ts";
import { summarizeRelease } from "../releases/release-words.ts";

interface ListOptions {
  readonly publicOnly?: true;
  readonly extra?: true;
}

export function listServicesCommand(): Command {
  const command = watchableCommand("list", "list the services that can be called")
    .alias("ls")
    .option("--public-only", "only those that clients may call")
    .option("--extra", "also show their handlers and addresses");
  return withAction<ListOptions>(command, async (run) => {
    const { publicOnly, extra } = run.options;
    const [all, deployments] = await Promise.all([
      readServices(run.client),
      readDeployments(run.client),
    ]);
    const services = all.filter((service) => publicOnly !== true || service.public);
    const addresses = new Map(deployments.map((each) => [each.id, deploymentAddressOf(each)]));
    const headers = ["NAME", "TYPE", "REVISION", "PUBLIC", "DEPLOYMENT"];
    if (extra === true) headers.push("ADDRESS", "HANDLERS");
    run.report({ services }, () =>
      run.table(
        headers,
        services.map((service) => [
          service.name,
          serviceKindOf(service),
          service.revision,
          service.public,
          service.deployment_id,
          addresses.get(service.deployment_id),
          service.handlers.map((handler) => handler.name).join(", "),
        ]),
      ),
    );
    if (services.length === 0) {
      run.note("None is registered yet: `stet deployments register <address of your handlers>`");
    }
  });
}

export function describeServiceCommand(): Command {
  const command = watchableCommand("describe", "show a service: handlers, deployments, settings")
    .alias("get")
    .argument("<name>", "name of the service");
  return withAction(command, async (run) => {
    const service = await readService(run.client, run.parameters[0] ?? "");
    const [deployment, all] = await Promise.all([
      readDeployment(run.client, service.deployment_id),
      readDeployments(run.client),
    ]);
    const others = all.flatMap((each) => {
      const own = each.services.find(({ name }) => name === service.name);
      return own === undefined || each.id === deployment.id ? [] : [{ ...each, own }];
    });
    // A revision above the service's current revision can only belong to a gradual release that was
    // not promoted.
    const older = others.filter(({ own }) => own.revision <= service.revision);
    const newer = others.filter(({ own }) => own.revision > service.revision);
    const lists = { older_deployments: older, newer_deployments: newer };
    const { inForce, warnings } = formatMetadataReports([service]);
    const tools = await describeTools(run, service);
    run.report({ ...service, deployment, ...lists }, () => {
      const fields = [
        ["type", serviceKindOf(service)],
        ["revision", service.revision],
        ["public", service.public],
        ["deployment", `${deployment.id}, ${deploymentAddressOf(deployment)}`],
        ["SDK", deployment.sdk_version],
        ["registered", run.times.at(deployment.created_at)],
        ["documentation", service.documentation],
        ...newer.map(
          (each) =>
            [
              `revision ${each.own.revision}`,
              `${each.id}, ${deploymentAddressOf(each)}` +
                `${each.release ? `: ${summarizeRelease(each.release)}` : ""}`,
            ] as const,
        ),
      ] as const;
      const known = fields.filter(([, value]) => value !== undefined && value !== null);
      const rows = older.map((each) => [each.own.revision, each.id, deploymentAddressOf(each)]);
      return [
        run.table([service.name, ""], known),
        "",
        run.table(["HANDLER", "INPUT", "OUTPUT"], handlerTableRows(service)),
        ...(inForce.length === 0 ? [] : ["", ...inForce]),
        ...(rows.length === 0 ? [] : ["", run.table(["REVISION", "OLDER DEPLOYMENT", ""], rows)]),
        ...tools,
      ].join("\n");
    });
    for (const warning of warnings) run.note(warning);
  });
}

/** Returns the lines about the service's MCP tools, or none if it has no tools. */
async function describeTools(run: CommandRun, service: ServiceReply): Promise<readonly string[]> {
  const rows = toolsOf(service).map(({ name, handler, once, description }) => [
    name,
    handler,
    once,
    description?.split("\n")[0],
  ]);
  if (rows.length === 0) return [];
  const setup = mcpClientSetupOf([service], await run.client.call<VersionReply>("/version"));
  const table = run.table(["MCP TOOL", "HANDLER", "ONCE", "DESCRIPTION"], rows);
  return ["", table, "", setup.instruction, setup.configuration];
}
