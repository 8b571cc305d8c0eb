/**
 * The import file records Restate's state before the import changed it, for a repeated run and for
 * `--undo`.
 */
import { randomUUID } from "node:crypto";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { decodeText } from "#base/decode-text";
import { errorMessage } from "#base/error-message";
import { urlPath } from "#base/url-path";
import type {
  DeploymentList,
  DeploymentReply,
  ServiceList,
  ServiceReply,
} from "#core/api-types/registry";
import { usageError } from "../operator/operator-error.ts";
import type { RestateClient } from "./source.ts";

export interface RestateDeployment extends DeploymentReply<ServiceReply> {
  /** Whether the deployment takes new calls, or has unfinished invocations pinned to it. */
  readonly isNeeded: boolean;
}

export interface RestateSubscription {
  readonly id: string;
  readonly source: string;
  readonly sink: string;
  readonly options: Readonly<Record<string, string>>;
}

export interface RestateQueue {
  readonly id: string;
  readonly service_name: string;
  readonly lock_name?: string;
  readonly scope?: string;
  readonly limit_key?: string;
}

export interface ImportFile {
  readonly stetImport: 1;
  readonly id: string;
  /** The deployments without their headers, which may be secret and remain readable on Restate. */
  readonly deployments: readonly RestateDeployment[];
  readonly services: readonly ServiceReply[];
  readonly subscriptions: readonly RestateSubscription[];
  readonly pausedQueues: readonly RestateQueue[];
  readonly pausedInvocations: readonly string[];
  /**
   * Set just before the import first changes Restate. While it is unset, a repeated run rebuilds
   * this file from Restate's current state.
   */
  readonly hasChangedSource?: true;
  /**
   * The time at which Restate was stopped, by its own clock. Delayed calls that were due by then
   * count as queued.
   */
  readonly stoppedAt?: string;
}

export async function buildImportFile(
  source: RestateClient,
  id: string = randomUUID(),
): Promise<ImportFile> {
  const { services } = await source.call<ServiceList>("/services");
  const pins = await source.rows<{ id?: string }>(
    "SELECT DISTINCT pinned_deployment_id AS id FROM sys_invocation_status " +
      "WHERE status <> 'completed'",
  );
  const needed = new Set([...pins.map(({ id }) => id), ...services.map((s) => s.deployment_id)]);
  const deployments: RestateDeployment[] = [];
  for (const { id } of await listDeployments(source)) {
    const whole = await source.call<DeploymentReply<ServiceReply>>(urlPath`/deployments/${id}`);
    deployments.push({ ...whole, additional_headers: undefined, isNeeded: needed.has(id) });
  }
  const paused = await source.rows<{ id: string }>(
    "SELECT id FROM sys_invocation_status WHERE status = 'paused'",
  );
  return {
    stetImport: 1,
    id,
    deployments: deployments.sort((a, b) => a.created_at.localeCompare(b.created_at)),
    services,
    subscriptions: await listSubscriptions(source),
    pausedQueues: await source.rows<RestateQueue>(
      "SELECT id, service_name, lock_name, scope, limit_key FROM sys_vqueue_meta " +
        "WHERE queue_is_paused",
    ),
    pausedInvocations: paused.map(({ id }) => id),
  };
}

type Server = Pick<RestateClient, "call">;

export async function listDeployments(server: Server): Promise<readonly DeploymentReply[]> {
  return (await server.call<DeploymentList>("/deployments")).deployments;
}

export async function listSubscriptions(server: Server): Promise<readonly RestateSubscription[]> {
  return (await server.call<Pick<ImportFile, "subscriptions">>("/subscriptions")).subscriptions;
}

/** Returns the fields of a request that give a deployment's address. */
export function deploymentAddressFields({
  uri,
  arn,
  assume_role_arn,
  http_version,
}: RestateDeployment) {
  if (arn !== undefined) return { arn, assume_role_arn };
  return { uri, use_http_11: http_version === "HTTP/1.1" };
}

export function readImportFile(path: string): ImportFile | undefined {
  if (!existsSync(path)) return undefined;
  try {
    const file = JSON.parse(decodeText(readFileSync(path))) as ImportFile;
    if (file.stetImport !== 1) throw new Error("stet import did not write it");
    const member = findInvalidImportField(file);
    if (member !== undefined) throw new Error(`its member ${member} is missing or damaged`);
    return file;
  } catch (error) {
    throw usageError(`${path} cannot be read: ${errorMessage(error)}. --file names another one`);
  }
}

/**
 * Returns the name of a missing or malformed member. A repeated run and `--undo` rely on these
 * members, so none may default to false or empty.
 */
export function findInvalidImportField(file: ImportFile): string | undefined {
  const isText = (value: unknown) => typeof value === "string";
  const isFlag = (value: unknown) => typeof value === "boolean";
  const all = <T>(list: readonly T[], test: (item: T) => boolean) =>
    Array.isArray(list) && list.every((item) => item !== null && test(item));
  const checks = {
    id: isText(file.id),
    deployments: all(file.deployments, (each) => {
      return isText(each.id) && isText(each.uri ?? each.arn) && isFlag(each.isNeeded);
    }),
    services: all(file.services, (each) => isText(each.name) && isFlag(each.public)),
    subscriptions: all(file.subscriptions, ({ id }) => isText(id)),
    pausedQueues: all(file.pausedQueues, ({ id }) => isText(id)),
    pausedInvocations: all(file.pausedInvocations, isText),
    stoppedAt: file.stoppedAt === undefined || !Number.isNaN(Date.parse(file.stoppedAt)),
  };
  return Object.entries(checks).find(([, isWhole]) => !isWhole)?.[0];
}

export function writeImportFile(path: string, file: ImportFile): ImportFile {
  try {
    writeFileSync(`${path}.partial`, JSON.stringify(file, null, 2), { mode: 0o600, flush: true });
    renameSync(`${path}.partial`, path);
    return file;
  } catch (error) {
    throw usageError(`${path} cannot be written: ${errorMessage(error)}. --file names another one`);
  }
}
