/** What tools ask about Kafka: lists that are empty, and refusals. */
import { z } from "zod";
import { AdminError } from "../admin-error.ts";
import { type Route, route } from "../route.ts";

const NOT_YET = "This server cannot read from Kafka yet";
const subject = "deployments";
const subscriptions = { path: "/subscriptions", subject, tag: "subscription" } as const;

const listSubscriptions = route({
  ...subscriptions,
  method: "GET",
  operationId: "list_subscriptions",
  access: "read",
  summary: "List subscriptions; there are none yet",
  query: z.object({ sink: z.string().optional(), source: z.string().optional() }),
  replies: { 200: "An empty list" },
  handle: () => ({ status: 200, json: { subscriptions: [] } }),
});

function refused(about: typeof subscriptions, consequence: string): Route {
  return route({
    ...about,
    method: "POST",
    operationId: `create_${about.tag}`,
    access: "change",
    summary: "Refused until this server can read from Kafka",
    replies: {},
    errors: [501],
    handle() {
      throw new AdminError("NOT_SUPPORTED", `${NOT_YET}, ${consequence}`);
    },
  });
}

function missing(method: "GET" | "PATCH" | "DELETE", about: typeof subscriptions): Route {
  const [name, kind] = [about.tag, about.tag];
  return route({
    ...about,
    method,
    path: `${about.path}/{${name}}`,
    operationId: `${method.toLowerCase()}_${about.tag}`,
    access: method === "GET" ? "read" : "change",
    summary: `Always 404: there are no ${kind}s yet`,
    replies: {},
    errors: [404],
    handle({ params }) {
      const text = `The requested ${kind} '${params[name] ?? ""}' does not exist`;
      throw new AdminError("NOT_FOUND", text);
    },
  });
}

export const kafka: readonly Route[] = [
  listSubscriptions,
  refused(
    subscriptions,
    "so that it takes no subscription; a consumer may call the ingress instead",
  ),
  missing("GET", subscriptions),
  missing("DELETE", subscriptions),
];
