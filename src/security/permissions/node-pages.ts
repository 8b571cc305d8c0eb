import type { Operation } from "#base/operation";

const page = { port: "node", access: "read", subject: "server" } as const;

/** The HTTP/1 pages of the node port, by path. People, probes and scrapers read them. */
export const NODE_PORT_PAGE_OPERATIONS = {
  "/metrics": {
    ...page,
    subject: "metrics",
    name: "metrics",
    text: "Get the metrics of this node",
  },
  "/health": { ...page, name: "health", text: "Tell whether this node is well" },
} as const satisfies Readonly<Record<string, Operation>>;

/** The only HTTP/1 request on the node port that changes anything. */
export const JOIN_OPERATION: Operation = {
  port: "node",
  name: "join",
  access: "change",
  subject: "cluster",
  text: "Give an invited node its certificate, for a join token",
};
