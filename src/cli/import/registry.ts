/** Plans the import of deployments, settings, rules, Kafka clusters and subscriptions. */
import { isDeepStrictEqual } from "node:util";
import { forEachLimited } from "#async/for-each-limited";
import { errorMessage } from "#base/error-message";
import { urlPath } from "#base/url-path";
import {
  checkProperties,
  type KafkaProperties,
  mergeProperties,
} from "#connectors/kafka/properties";
import { IMPORT_PATH } from "#core/api-types/import";
import type { RegisteredDeployment, ServiceReply } from "#core/api-types/registry";
import { type InvocationId, queueIdOf, SERVICE_SETTINGS } from "#core/model/index";
import type { AdminRequest } from "../admin/admin-client.ts";
import { EXIT_FORBIDDEN, EXIT_NETWORK, type OperatorError } from "../operator/operator-error.ts";
import { ColumnReader } from "./columns.ts";
import {
  deploymentAddressFields,
  listDeployments,
  listSubscriptions,
  type RestateDeployment,
  type RestateQueue,
} from "./import-file.ts";
import type { ImportFindings } from "./plan.ts";
import type { ImportContext } from "./stop-source.ts";

/** A request that the import will send to the new cluster. */
export type RegistryRequest = AdminRequest & { readonly path: string };

/** The service settings that Restate also has. */
const SETTINGS = SERVICE_SETTINGS.filter(
  ({ key, type }) => key === "public" || type === "duration",
).map(({ name }) => name);
/**
 * The service settings that are timeouts. Unlike the other settings, they still affect invocations
 * on an old service revision, where an operator can no longer change them.
 */
const TIMEOUTS = SETTINGS.filter((name) => name.endsWith("_timeout"));
const DISCOVERIES_MAX = 8;

export async function planRegistryImport(move: ImportContext, findings: ImportFindings) {
  const { source, file } = move;
  const listed = new Map((await listDeployments(source)).map((each) => [each.id, each]));
  const planned: RegistryRequest[][] = [];
  await forEachLimited(file.deployments, DISCOVERIES_MAX, async (deployment, at) => {
    const { id, isNeeded } = deployment;
    const present = listed.get(id);
    // The import file lacks the headers of deployments, so they must be read from Restate.
    if (present === undefined && isNeeded)
      findings.obstacles.push(`${id} was removed from Restate during the import. Use --undo`);
    const whole = { ...deployment, additional_headers: present?.additional_headers };
    planned[at] = present === undefined ? [] : await planDeployment(move, whole, findings);
  });
  const rules = await source.rows<{ concurrency?: number }>(
    "SELECT pattern, concurrency, description, disabled FROM sys_rules",
  );
  const body = rules.map(({ concurrency, ...rule }) => ({ ...rule, limits: { concurrency } }));
  const { clusters } = await source.call<KafkaClusters>("/kafka-clusters");
  const steps: readonly RegistryRequest[] = [
    // Settings apply to the latest revision, so they are sent after all deployments are registered.
    ...planned.flatMap((each) => each.slice(0, 1)),
    ...planned.flatMap((each) => each.slice(1)),
    { method: "PUT", path: "/limits/rules", body },
    ...file.pausedQueues.map((queue): RegistryRequest => {
      return { method: "POST", path: urlPath`/vqueues/${ownIdOf(queue)}/pause` };
    }),
    ...(await planKafka(move, clusters, findings)),
  ];
  const counts = {
    deployments: planned.filter((each) => each.length > 0).length,
    services: file.services.length,
    rules: rules.length,
    "paused queues": file.pausedQueues.length,
    "Kafka clusters": clusters.length,
    subscriptions: file.subscriptions.length,
  };
  return { steps, counts };
}

/**
 * Returns the requests that import a deployment: its registration, followed by the settings of its
 * services. If it cannot be imported, adds a finding and returns none.
 */
async function planDeployment(
  move: ImportContext,
  deployment: RestateDeployment,
  findings: ImportFindings,
) {
  const { id, additional_headers, metadata, isNeeded } = deployment;
  const address = {
    ...deploymentAddressFields(deployment),
    additional_headers,
    auth: deployment.auth,
  };
  const found = await discover(move, deployment, address);
  if (typeof found === "string") {
    if (isNeeded) findings.obstacles.push(`The deployment ${id} is needed, but ${found}`);
    else findings.notes.push(`The unused deployment ${id} stays behind: ${found.split(". ")[0]}`);
    return [];
  }
  const services = deployment.services.map(({ name, revision }) => ({ name, revision }));
  const created_at_ms = new ColumnReader(id, deployment).timeMs("created_at");
  const body = { ...address, metadata, services, created_at_ms };
  const path = `${IMPORT_PATH}/${move.file.id}/deployments/${id}`;
  const steps: RegistryRequest[] = [{ method: "PUT", path, body }];
  for (const service of isNeeded ? deployment.services : []) {
    const { name } = service;
    const here = found.get(name) as ServiceReply;
    // Restate omits the journal retention when it is turned off.
    const there: ServiceReply = {
      journal_retention: here["journal_retention"] && "0s",
      ...service,
    };
    const differs = (setting: string) => !isDeepStrictEqual(there[setting], here[setting]);
    const isLatest = move.file.services.some(
      (one) => one.name === name && one.deployment_id === id,
    );
    const changed = SETTINGS.filter((setting) => isLatest && differs(setting));
    const body = Object.fromEntries(changed.map((setting) => [setting, there[setting]]));
    if (changed.length > 0) steps.push({ method: "PATCH", path: urlPath`/services/${name}`, body });
    const fixed = ["retry_policy", ...(isLatest ? [] : TIMEOUTS)];
    for (const setting of fixed.filter(differs)) {
      const [before, after] = [there, here].map((side) => JSON.stringify(side[setting]));
      findings.losses.push(
        `The ${setting} of ${name} on ${id} is ${before}, and becomes ${after}. ` +
          "If it comes from Restate's configuration, give Stet the same",
      );
    }
  }
  return steps;
}

/**
 * Returns a deployment's services as the new cluster discovers them, or the reason why it cannot be
 * imported.
 */
async function discover({ run }: ImportContext, deployment: RestateDeployment, address: object) {
  let services: ReadonlyMap<string, ServiceReply>;
  try {
    const request = { method: "POST", body: { ...address, force: true, dry_run: true } } as const;
    const found = await run.client.call<RegisteredDeployment>("/deployments", request);
    services = new Map(found.services.map((service) => [service.name, service]));
  } catch (error) {
    const { exitCode } = error as OperatorError;
    if (exitCode === EXIT_NETWORK || exitCode === EXIT_FORBIDDEN) throw error;
    return `Stet cannot register it: ${errorMessage(error)}`;
  }
  for (const { name, ty, handlers } of deployment.services) {
    const present = services.get(name);
    const isThere = (handler: ServiceReply["handlers"][0]) =>
      present?.handlers.some((each) => each.name === handler.name && each.ty === handler.ty);
    if (present?.ty !== ty || !handlers.every(isThere))
      return `its code no longer has ${name} with the handlers that Restate knows`;
  }
  return services;
}

/**
 * Converts Restate's ID of a queue to Stet's. The IDs are derived differently, but contain the same
 * partition key.
 */
function ownIdOf({ id, service_name: service, lock_name: lock, ...queue }: RestateQueue): string {
  const handlerType = lock === undefined ? "shared" : "exclusive";
  const names = { service, handler: "", key: lock?.slice(service.length + 1), scope: queue.scope };
  return queueIdOf({
    id: id.replace("vq", "inv") as InvocationId,
    target: { serviceType: "virtual-object", handlerType, ...names },
    limitKey: queue.limit_key,
  });
}

interface KafkaClusters {
  readonly clusters: readonly { readonly name: string; readonly properties: KafkaProperties }[];
}

async function planKafka(
  { run, file }: ImportContext,
  clusters: KafkaClusters["clusters"],
  { obstacles }: ImportFindings,
): Promise<readonly RegistryRequest[]> {
  const present = (await run.client.call<KafkaClusters>("/kafka-clusters")).clusters;
  const subscribed = (await listSubscriptions(run.client)).map(({ id }) => id);
  const check = (what: string, own: KafkaProperties, advice: string): void => {
    const hidden = Object.keys(own).filter((name) => own[name] === "***");
    if (hidden.length > 0)
      obstacles.push(`Restate hides ${hidden.join(", ")} of ${what}. ${advice}`);
    try {
      if (hidden.length === 0)
        checkProperties(mergeProperties({ "bootstrap.servers": "any" }, own));
    } catch (error) {
      obstacles.push(`Stet cannot use ${what}: ${errorMessage(error)}. ${advice}`);
    }
  };
  const steps: RegistryRequest[] = [];
  for (const { name, properties } of clusters) {
    if (present.some((each) => each.name === name)) continue;
    check(
      `the Kafka cluster ${name}`,
      properties,
      `Run "stet kafka-clusters create ${name} …" first`,
    );
    steps.push({ method: "POST", path: "/kafka-clusters", body: { name, properties } });
  }
  for (const body of file.subscriptions.filter(({ id }) => !subscribed.includes(id))) {
    const group = `group.id=${body.options["group.id"]}`;
    const advice = `Delete it on Restate, and create it on Stet with ${group} after the import`;
    check(`the subscription ${body.id}`, body.options, advice);
    steps.push({ method: "POST", path: "/subscriptions", body });
  }
  return steps;
}
