/** The machine, disks and network of a node. The code that starts the node provides them. */

import type { Admin } from "#api/admin/index";
import type { Ingress } from "#api/ingress/index";
import type { ScratchDisk } from "#backup/snapshots/node-snapshots";
import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { ClusterOptions, NodeTransport, StoreRepairOptions, ToolCallAuditor } from "#cluster";
import type { precompress } from "#compression";
import type { KafkaEnvironment } from "#connectors/kafka/index";
import type { Conditions } from "#core/conditions/condition-table";
import type { openRocksDbEngine } from "#engine";
import type { StetConfiguration } from "#platform/config/index";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { CrashSuspects, createTransport } from "#runtime/invoker/index";
import type { Authorizer } from "#security/auth/authorizer";
import type { NodeJoinRequest } from "#security/ca/authority";
import type { createProcessReader } from "./health/process-conditions.ts";
import type { NodeOptions } from "./options.ts";
import type { NodeStatusSource } from "./ports/node-endpoint.ts";

/**
 * Everything that a node would otherwise take from its machine.
 *
 * `system-world.ts` has the real one. A simulation passes its own, and the node cannot tell.
 */
export interface NodeWorld {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** The disks, event loop and connections to other nodes. Each defaults to the real system's. */
  readonly cluster: Pick<ClusterOptions, "platform" | "createTransport" | "busyShare">;
  readonly openEngine: typeof openRocksDbEngine;
  /** The folders of the engine's files. Without them, the node does not repair a damaged store. */
  readonly storeFolders?: Omit<StoreRepairOptions, "keysOfPartition" | "onDamaged" | "finishSteps">;
  /**
   * The disk for the temporary key-value stores that a restore uses. By default they are in memory.
   */
  readonly scratch?: ScratchDisk;
  /** Opens an object store by its address. Without it, the node opens a folder or a bucket. */
  readonly openObjectStore?: (destination: string) => ObjectStore;
  /** Connects to Kafka brokers. Without it, the node uses sockets and real time. */
  readonly kafka?: KafkaEnvironment;
  /**
   * Opens the folder in which the node notes whose message it is processing, so that after a crash
   * it knows which invocation to suspect. Returns undefined where a message cannot crash the
   * process.
   */
  openSuspects(folder: string): CrashSuspects | undefined;
  /** Creates the transport to a deployment. */
  readonly connect: typeof createTransport;
  /** Creates a function that reads the process's usage of the machine's resources. */
  readonly watchProcess: typeof createProcessReader;
  /** Compresses a payload in the thread pool. */
  readonly precompress: typeof precompress;
  /** Creates the ports, without opening any. */
  openPorts(options: NodePortsOptions): NodePorts;
  /** Replaces the process by a new run of the program. It returns only if it cannot. */
  restart?(): void;
  /** Called before `end` if the cluster has removed this node. It need not return. */
  onRemoved?(): void;
  /** Exits the process immediately, since the state in memory can no longer be trusted. */
  end(error: Error): void;
}

/**
 * The dependencies with which a node's ports answer health, metrics and join requests, and report
 * problems.
 */
export interface NodePortsOptions {
  readonly certificates?: NodeOptions["certificates"];
  readonly configuration: StetConfiguration;
  readonly logger: Logger;
  readonly conditions: Conditions;
  /**
   * Issues a certificate to a new node. Resolves with undefined if this node issues no
   * certificates.
   */
  admit(node: NodeJoinRequest, connection: ConnectionInfo): Promise<string | undefined>;
  /**
   * Called when the node port refuses an HTTP request, such as for `/metrics`, because the client
   * has no suitable certificate.
   */
  readonly onRefused: ToolCallAuditor["refused"];
  /**
   * Returns the authorizer for metrics, once the tokens are loaded. Without this option, metrics
   * are public.
   */
  readonly metricsAuthorizer: (() => Authorizer | undefined) | undefined;
  /** Supplies the node port's responses to probes. */
  readonly status: NodeStatusSource;
}

/**
 * The listening ports of a node. Each `serve…` method resolves with its port's URL for local
 * clients.
 */
export interface NodePorts {
  /**
   * The URL at which handlers reach the ingress, without a trailing slash. It is undefined if there
   * is none, and until `serveIngress` has opened a port that the system chooses.
   */
  readonly ingressUrl: string | undefined;
  /**
   * Opens the ports that are needed before the node has joined a cluster: the node port, and the
   * admin port, which tells clients to wait. Resolves with the address for other nodes.
   */
  open(): Promise<string>;
  /** Sets the transport that receives the connections of other nodes. */
  use(transport: NodeTransport): void;
  serveAdmin(admin: Admin): Promise<string>;
  /** Closes the connections of the admin port. A stopping node closes this port first. */
  closeAdmin(): Promise<void>;
  serveIngress(ingress: Ingress): Promise<string>;
  /** Opens the remaining listeners of the node port. */
  serveNode(): Promise<string>;
  /** Closes what `open` has opened. */
  close(): Promise<void>;
}
