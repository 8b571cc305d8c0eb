/** The machine, disks and network of a node. The code that starts the node provides them. */

import type { Admin } from "#api/admin/index";
import type { Ingress } from "#api/ingress/index";
import type { ScratchDisk } from "#backup/snapshots/node-snapshots";
import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import type { ClusterOptions, NodeTransport, ToolWitness } from "#cluster";
import type { KafkaWorld } from "#connectors/kafka/index";
import type { Conditions } from "#core/conditions/condition-table";
import type { openRocksDbEngine } from "#engine";
import type { StetConfiguration } from "#platform/config/index";
import type { ConnectionFacts } from "#platform/listener/connection-facts";
import type { ObjectStore } from "#platform/object-store/object-store";
import type { createTransport, Suspects } from "#runtime/invoker/index";
import type { Authorizer } from "#security/auth/authorizer";
import type { NewNode } from "#security/ca/authority";
import type { createProcessReader } from "./health/process-conditions.ts";
import type { NodeOptions } from "./options.ts";
import type { NodeEndpointOptions } from "./ports/node-endpoint.ts";

/**
 * Everything that a node would otherwise take from its machine.
 *
 * `system-world.ts` has the real one. A simulation passes its own, and the node cannot tell.
 */
export interface NodeWorld {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  /** Disks, event loop and connections to other nodes; what is missing is that of the system. */
  readonly cluster: Pick<ClusterOptions, "platform" | "createTransport" | "busyShare">;
  readonly openEngine: typeof openRocksDbEngine;
  /** Temporary engines of a restore; left out, they are in memory. */
  readonly scratch?: ScratchDisk;
  /** Opens an object store by its address. Without it, the node opens a folder or a bucket. */
  readonly openObjectStore?: (destination: string) => ObjectStore;
  /** Connects to Kafka brokers. Without it, the node uses sockets and real time. */
  readonly kafka?: KafkaWorld;
  /** Opens the folder that tells whose message ended the process; undefined where none can. */
  openSuspects(folder: string): Suspects | undefined;
  /** Makes the connections to a deployment. */
  readonly connect: typeof createTransport;
  /** Creates a reader of how much of the machine the process uses. */
  readonly watchProcess: typeof createProcessReader;
  /** Makes the ports; none is open yet. */
  openPorts(options: NodePortsOptions): NodePorts;
  /** Ends the process at once: what is in memory can no longer be trusted. */
  end(error: Error): void;
}

/** What ports answer by themselves, and where they say what is wrong. */
export interface NodePortsOptions {
  readonly certificates?: NodeOptions["certificates"];
  readonly configuration: StetConfiguration;
  readonly logger: Logger;
  readonly conditions: Conditions;
  /** Gives a new node its certificate; undefined if this node issues none. */
  admit(node: NewNode, connection: ConnectionFacts): Promise<string | undefined>;
  /** Called when the node port refuses a page to a client. */
  readonly onRefused: ToolWitness["refused"];
  /** Who may read metrics, once the node knows the tokens; without it, everyone may. */
  readonly metricsAuthorizer: (() => Authorizer | undefined) | undefined;
  /** Answers of the node port for probes. */
  readonly status: NodeEndpointOptions;
}

/** The ways into a node. Each resolves with its URL for local clients. */
export interface NodePorts {
  /**
   * Opens what is reached before the node belongs to a cluster: the node port, and the admin port,
   * where people are told to wait. Resolves with the address for other nodes.
   */
  open(): Promise<string>;
  /** Sets who takes the connections of other nodes. */
  use(transport: NodeTransport): void;
  serveAdmin(admin: Admin): Promise<string>;
  /** Closes the connections of the admin port, which is the first port to close. */
  closeAdmin(): Promise<void>;
  serveIngress(ingress: Ingress): Promise<string>;
  /** Opens the remaining listeners of the node port. */
  serveNode(): Promise<string>;
  /** Closes what `open` has opened. */
  close(): Promise<void>;
}
