/** `make sim` has a simulation for each of these, and `make release` runs each. */
export const SIMULATION_KINDS = [
  "nodes",
  "product",
  "raft",
  "disasters",
  "recovery",
  "cold-starts",
  "features",
  "backups",
  "subscriptions",
  "streams",
  "objects",
  "schedules",
] as const;

export type SimulationKind = (typeof SIMULATION_KINDS)[number];
