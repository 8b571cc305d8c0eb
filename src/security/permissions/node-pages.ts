import type { Operation } from "#base/operation";

const page = { port: "node", access: "read", subject: "server" } as const;

/** What the node port answers over HTTP/1, for people, probes and scrapers, by path. */
export const NODE_PAGES = {
  "/metrics": {
    ...page,
    subject: "metrics",
    name: "metrics",
    text: "Get the metrics of this node",
  },
  "/health": { ...page, name: "health", text: "Tell whether this node is well" },
} as const satisfies Readonly<Record<string, Operation>>;

/** The one request of the node port over HTTP/1 that changes something. */
export const JOIN: Operation = {
  port: "node",
  name: "join",
  access: "change",
  subject: "cluster",
  text: "Give an invited node its certificate, for a join token",
};
