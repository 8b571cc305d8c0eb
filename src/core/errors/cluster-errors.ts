import type { ClusterErrorCode } from "#base/cluster-error";
import { defineErrors } from "./error-definition.ts";

/** Errors of communication between nodes, and of operators' requests to nodes. */
export const CLUSTER_ERRORS = defineErrors<ClusterErrorCode>({
  INVALID_REQUEST: {
    status: 400,
    meaning: "The request of the operator is not valid",
    advice: "Correct what the message names",
  },
  CONFLICT: {
    status: 409,
    grpc: "ABORTED",
    meaning: "Another request has changed the same thing in the meantime",
    advice: "Read the present state and try again",
  },
  OVERLOADED: {
    status: 503,
    meaning: "The node has more to write than it can take",
    advice: "Try again after a moment",
  },
  NOT_LEADER: {
    status: 503,
    meaning: "There is no leader now to carry out the request",
    advice: 'Look at "stet cluster status"; try again when there is a leader',
  },
  NODE_UNREACHABLE: {
    status: 503,
    meaning: "A node does not answer",
    advice:
      "Start it, or check the network and the advertised-address of the node. The request may " +
      "have taken effect: read the present state before you try again",
  },
  CALL_TIMED_OUT: {
    status: 503,
    grpc: "DEADLINE_EXCEEDED",
    meaning: "A node did not answer in time",
    advice: "The request may still take effect; --request-timeout waits longer",
  },
  CALL_ABANDONED: {
    status: 503,
    meaning: "The connection to a node ended before it had answered",
    advice: "The request may have taken effect: read the present state before you try again",
  },
  SERVICE_UNKNOWN: {
    status: 501,
    meaning: "The node does not know this request",
    advice: "Wait until it has started, or upgrade it",
  },
  CALLER_REFUSED: {
    status: 403,
    meaning: "The node does not answer this request for this kind of caller, or for its role",
    advice:
      'Use the "stet" commands, with a certificate that the node accepts and whose role allows ' +
      "the request: see docs/certificates.md",
  },

  NOT_PROVISIONED: {
    status: 503,
    grpc: "FAILED_PRECONDITION",
    meaning: "The node belongs to no cluster yet",
    advice: '"stet cluster provision" creates one',
  },
  ALREADY_PROVISIONED: {
    status: 409,
    grpc: "ALREADY_EXISTS",
    meaning: "The cluster already exists",
    advice: 'Do not create another one; "stet cluster status" on one of its nodes shows it',
  },
  INITIALIZATION_TIMED_OUT: {
    status: 503,
    grpc: "DEADLINE_EXCEEDED",
    meaning: "No cluster took the node in while it started",
    advice:
      "Provision the cluster, or correct metadata-client.addresses; then start the node again",
  },
  CLUSTER_CLOSED: {
    status: 503,
    meaning: "The node is stopping",
    advice: "Ask another node",
  },
  CLUSTER_MISMATCH: {
    status: 409,
    meaning: "Two nodes belong to different clusters",
    advice: "Correct cluster-name or the addresses; a copied data directory has to be emptied",
  },
  PROTOCOL_MISMATCH: {
    status: 409,
    meaning: "The program that answers is no node, or one of an incompatible version",
    advice: "Check the address and its port (5122), then the versions of both nodes",
  },

  NODE_UNKNOWN: {
    status: 404,
    meaning: "The cluster has no such node",
    advice: '"stet nodes list" shows the nodes',
  },
  NODE_IN_USE: {
    status: 409,
    meaning: "The node still holds replicas",
    advice: 'If it runs, run "stet nodes drain" first. If it is down, the message says what to do',
  },
  NODE_NAME_TAKEN: {
    status: 409,
    grpc: "ALREADY_EXISTS",
    retryable: true,
    meaning: "A running node has this name",
    advice: "Give every node a node-name of its own",
  },
  NODE_ID_TAKEN: {
    status: 409,
    grpc: "ALREADY_EXISTS",
    meaning: "Another node has or had this id",
    advice: "Leave force-node-id out, or choose an id that was never used",
  },
  NODE_MISMATCH: {
    status: 409,
    meaning: "Another node than expected answers at the address",
    advice: "Correct the advertised-address of both nodes: each needs its own",
  },
  NODE_REMOVED: {
    status: 409,
    meaning: "The node was removed from the cluster",
    advice: "Empty its data directory to let it join as a new node",
  },
  STALE_GENERATION: {
    status: 409,
    meaning: "The same node was started a second time, maybe from a copy of its data directory",
    advice: "Keep the newer process; start other nodes with an empty directory and another name",
  },
  PARTITION_UNKNOWN: {
    status: 404,
    meaning: "The cluster has no such partition",
    advice: '"stet partitions list" shows the partitions',
  },
  REPLICATION_UNSATISFIABLE: {
    status: 409,
    meaning: "There are fewer nodes than replicas",
    advice: "Add nodes, choose fewer replicas, or add --force",
  },

  DATA_DIRECTORY_LOCKED: {
    status: 409,
    retryable: true,
    meaning: "Another process uses the data directory",
    advice: "Stop that process, or give the node a base-dir of its own",
  },
  DATA_DIRECTORY_MISMATCH: {
    status: 409,
    meaning:
      "The data directory belongs to another node, cluster or restore drill, or is incomplete",
    advice: "Start with the node's own directory, or an empty one",
  },
  FORMAT_UNSUPPORTED: {
    status: 409,
    meaning: "The data was written by a newer version, or by one that is too old",
    advice: "Start the version that the message names",
  },
  LOG_CORRUPTED: {
    status: 500,
    grpc: "DATA_LOSS",
    meaning: "The log of the node is damaged",
    advice:
      "Check the disk; empty the data directory if others have replicas, else restore a backup",
  },
  STORE_CORRUPTED: {
    status: 500,
    grpc: "DATA_LOSS",
    meaning: "A file of the node's store is damaged",
    advice: "Start the node again, which repairs the store; if it cannot, do what the message says",
  },
  REPLICA_DESTROYED: {
    status: 409,
    meaning: "A replica was replaced by another one",
    advice: "No action is needed",
  },
  SNAPSHOT_ABORTED: {
    status: 503,
    grpc: "ABORTED",
    meaning: "The data for a new replica did not arrive completely at another node",
    advice:
      "No action is needed: the node sends it again. If it lasts, check the network between nodes",
  },
  SNAPSHOT_REFUSED: {
    status: 409,
    meaning: "A node refused the data for a replica that it does not need",
    advice: "No action is needed",
  },
});

/** Errors that the `stet` commands raise themselves, rather than receive from a node. */
export const COMMAND_ERRORS = defineErrors({
  USAGE: {
    status: 400,
    meaning: "The arguments or options of the command are not valid",
    advice: "See its --help",
  },
  UNREACHABLE: {
    status: 503,
    meaning: "No node answers at the address that the command uses",
    advice:
      "Name a running node: by its admin API, such as --admin http://node-1:9070, or by its node " +
      "port, such as --address http://node-1:5122",
  },
  REFUSED: {
    status: 500,
    meaning: "The program that answered is no admin API, or an older one",
    advice:
      "Check that --admin names the admin API of a node (port 9070 unless you changed " +
      "it), and not a proxy that refuses it; the port of the nodes is for --address",
  },
  CANCELLED: {
    status: 409,
    grpc: "CANCELLED",
    retryable: true,
    meaning: "You did not confirm the command",
    advice: "Answer it, or add --yes",
  },
  NOTHING_FOUND: {
    status: 404,
    meaning: "The command did not find what you named",
    advice: "Correct the name; the matching list command shows all",
  },
  INSTALL_FAILED: {
    status: 500,
    meaning: "The package manager could not add the library to the app",
    advice: 'Mend what it has reported, and run "stet add" again',
  },
  DEPLOYMENT_IN_USE: {
    status: 409,
    retryable: true,
    meaning: "The deployment takes new calls, or calls, schedules or subscriptions still need it",
    advice:
      "Register what replaces it, wait until its calls have ended, and give schedules and " +
      "subscriptions a handler that the new code has",
  },
  AMBIGUOUS: {
    status: 400,
    meaning: "The name of one node is the id of another one",
    advice: "Write the id as N3",
  },
  NODE_ALIVE: {
    status: 409,
    meaning: "A node that you named as lost still answers",
    advice: "Leave it out of --lost",
  },
  NODE_DOWN: {
    status: 409,
    retryable: true,
    meaning: "A node that may have the newest data does not answer",
    advice: "Start it; if it is permanently lost, name it with --lost",
  },
  NOTHING_LEFT: {
    status: 409,
    grpc: "DATA_LOSS",
    meaning: "No node has a replica of the partition any more",
    advice: 'Restore the cluster: see "stet backup restore", or "stet snapshots restore"',
  },
  METADATA_LOST: {
    status: 409,
    meaning: "The documents that describe the cluster have lost most of their replicas",
    advice: "Recover them first, as the message says",
  },
});
