/** Routes that renew the certificate authority of a running cluster, step by step. */

import { z } from "zod";
import { type AuthorityRenewalStatus, describePendingNodes } from "#security/ca/renewal-status";
import { createRouteBuilder, type RouteReply } from "../route.ts";
import { refuseUnauthenticatedRemote } from "./access.ts";
import type { CertificateServices } from "./certificates.ts";

const route = createRouteBuilder<CertificateServices>();

const PATH = "/stet/access/authority";
const about = { subject: "everything", tag: "access" } as const;
const step = {
  ...about,
  access: "change",
  method: "POST",
  replies: {
    200: "All nodes have taken the step",
    202: "The nodes with `pending` have not taken the step yet; they follow when they can",
  },
  errors: [409, 503],
} as const;

const showAuthority = route({
  ...about,
  access: "read",
  method: "GET",
  path: PATH,
  operationId: "get_authority",
  summary: "Show the authority of the cluster, and how far its renewal is",
  replies: { 200: "The step, the authorities, and the nodes and tools that lack something" },
  errors: [409],
  records: "nothing",

  async handle(_request, { certificates }) {
    return { status: 200, json: await certificates.renewal().status() };
  },
});

const renewAuthority = route({
  ...step,
  path: `${PATH}/renew`,
  operationId: "renew_authority",
  summary: "Create the next authority, which nodes trust beside the present one",
  records: "path",

  async handle({ connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    return reply(await services.certificates.renewal().begin());
  },
});

const switchAuthority = route({
  ...step,
  path: `${PATH}/switch`,
  operationId: "switch_authority",
  summary: "Let the new authority issue certificates, first those of all nodes",
  records: "path",

  async handle({ connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    return reply(await services.certificates.renewal().switch());
  },
});

const retireAuthority = route({
  ...step,
  path: `${PATH}/retire`,
  operationId: "retire_authority",
  summary: "Stop trusting the old authority",
  body: z.object({
    force: z.boolean().default(false).describe("Also if tools still use its certificates"),
  }),
  records: ({ body }) => ({ force: body.force }),

  async handle({ body, connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    return reply(await services.certificates.renewal().retire(body.force));
  },
});

function reply(status: AuthorityRenewalStatus): RouteReply {
  const details = {
    issuer: status.authorities[0]?.fingerprint,
    also_trusted: status.authorities[1]?.fingerprint,
    pending: status.nodes.flatMap(({ name, pending }) => (pending ? name : [])),
  };
  return {
    status: describePendingNodes(status) === "" ? 200 : 202,
    json: status,
    recorded: { details },
  };
}

export const authorityRenewalRoutes = [
  showAuthority,
  renewAuthority,
  switchAuthority,
  retireAuthority,
];
