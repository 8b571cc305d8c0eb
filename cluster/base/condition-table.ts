/**
 * The conditions that `cluster/` reports or reads. The application includes these rows in its own
 * table. Codes are public, so never rename or reuse one.
 */

/** What is known about one kind of trouble. */
export interface ConditionKind {
  /** The part of a node that it concerns. */
  readonly component: string;
  /**
   * `critical`: the server does not serve some calls. `warning`: it does, but have a look.
   * `notice`: it may be intended, or something is left to do; the cluster counts as healthy.
   */
  readonly severity: "critical" | "warning" | "notice";
  /**
   * `/health` answers 503: other nodes can do what this one cannot. Not for what restarting or
   * avoiding this node does not help, since probes do just that.
   */
  readonly isNodeUnfit?: true;
  /** What is wrong: a sentence without its final period, to which details may be added. */
  readonly meaning: string;
  /** What to do about it: a sentence without its final period. */
  readonly action: string;
  /** Shorter ones are not worth a word; 0 when left out. */
  readonly lastsMs?: number;
  /** For what is seen in single events: it is over when none was reported for so long. */
  readonly holdsMs?: number;
  /** An alert follows after so long; without it there is none. */
  readonly alertAfter?: `${number}${"s" | "m" | "h"}`;
}

export const CLUSTER_CONDITIONS = {
  START_WAITS: {
    component: "cluster",
    severity: "critical",
    meaning: "This node is starting, and waits for others",
    action:
      "Start the nodes that are named, or correct metadata-client.addresses; " +
      '"stet cluster provision" creates a new cluster without them, which is wrong if this node ' +
      "has lost its disk",
    lastsMs: 5_000,
    alertAfter: "5m",
  },
  CLUSTERS_OF_ONE_NAME: {
    component: "cluster",
    severity: "critical",
    meaning:
      "This node is configured to find a node that belongs to another cluster of the same name",
    action:
      "Decide which cluster to keep. Stop the nodes of the other, move their data directories " +
      "away, and start them again: they join",
    alertAfter: "0s",
  },
  ADDRESS_UNREACHABLE: {
    component: "cluster",
    severity: "critical",
    meaning: "Other nodes cannot reach this one at the address that it advertises",
    action: "Correct advertised-address, or let the others connect to it",
    lastsMs: 10_000,
    alertAfter: "1m",
  },
  LINK_BROKEN: {
    component: "cluster",
    severity: "warning",
    meaning: "Two nodes cannot reach each other, and talk through a third one",
    action:
      "Look at the network between them: each has to reach the other at its advertised-address; " +
      "until then calls take longer, and need the node between",
    lastsMs: 5_000,
    alertAfter: "1m",
  },
  CERTIFICATE_MISSING: {
    component: "cluster",
    severity: "warning",
    meaning: "Nodes of a protected cluster use TLS with this node, which has no certificate",
    action:
      'Start it with --join-token and what "stet access invite" prints on a node of that ' +
      "cluster. If it has created a cluster of its own meanwhile, move its data directory away " +
      "first",
    lastsMs: 1_000,
    holdsMs: 15_000,
    alertAfter: "1m",
  },
} as const satisfies Readonly<Record<string, ConditionKind>>;

export type ClusterConditionCode = keyof typeof CLUSTER_CONDITIONS;
