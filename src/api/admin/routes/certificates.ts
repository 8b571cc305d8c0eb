import { z } from "zod";
import { formatDuration } from "#base/duration";
import type {
  CreatedCertAuthority,
  CreatedCertificate,
  CreatedJoinToken,
  ReplacedCertAuthority,
} from "#core/api-types/access";
import { ServerError } from "#core/errors/index";
import { ROLE_NAMES } from "#core/model/security/role-names";
import { formatAllows } from "#core/records/formats";
import { requireCopiesCurrent } from "#platform/documents/document-copies";
import type { CertificateService } from "#security/ca/certificate-service";
import { durationSchema } from "../duration-schema.ts";
import { createRouteBuilder } from "../route.ts";
import type { AccessServices } from "./access.ts";
import { refuseUnauthenticatedRemote } from "./access.ts";

export interface CertificateServices extends AccessServices {
  readonly certificates: CertificateService;
}

const route = createRouteBuilder<CertificateServices>();

const DEFAULT_LIFETIME_MS = 3_600_000;
const about = { subject: "everything", tag: "access", access: "change" } as const;
/** Schema of a certificate's name. It becomes the common name, which has at most 64 characters. */
const name = z.string().regex(/^[\w.@+-]{1,64}$/, "has 1 to 64 letters, digits, or . _ @ + -");

const roles = z
  .array(z.enum(ROLE_NAMES).exclude(["end-user"]))
  .min(1)
  .max(ROLE_NAMES.length)
  .describe("What it may do on the node port; everything if left out");

const createAuthority = route({
  ...about,
  method: "POST",
  path: "/stet/access/authority",
  operationId: "create_authority",
  summary: "Let this node issue the certificates of the cluster, and give it one",
  replies: {
    200:
      "The file with the certificate that clients have to trust, and whether it is new: a node " +
      "that has certificates keeps them",
  },
  records: "path",

  async handle({ connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    const { certificates } = services;
    const { caFile: ca, isNew: is_new } = await certificates.found();
    return {
      status: 200,
      json: { ca, is_new, has_tokens: services.tokens.isProtected } satisfies CreatedCertAuthority,
    };
  },
});

const replaceAuthority = route({
  ...about,
  method: "PUT",
  path: "/stet/access/authority",
  operationId: "replace_authority",
  summary: "Create a new authority on this node, after the key of the one before was lost",
  replies: { 200: "The file with the certificate that clients have to trust from now on" },
  errors: [400],
  records: "path",

  async handle({ connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    return {
      status: 200,
      json: { ca: await services.certificates.replace() } satisfies ReplacedCertAuthority,
    };
  },
});

const createJoinToken = route({
  ...about,
  method: "POST",
  path: "/stet/access/join-tokens",
  operationId: "create_join_token",
  summary: "Invite a node: with the token, it gets its certificate, once",
  body: z.object({ node: name, expires_in: durationSchema() }),
  replies: { 201: "The token. This is the only answer that contains it" },
  errors: [409],
  records: ({ body }) => ({ target: [body.node] }),

  async handle({ body, connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    const { certificates } = services;
    const { node, expires_in: lifetimeMs = DEFAULT_LIFETIME_MS } = body;
    const { token, expiresAtMs } = await certificates.invite(node, lifetimeMs);
    const expires_at = new Date(expiresAtMs).toISOString();
    return {
      status: 201,
      json: { node, join_token: token, expires_at } satisfies CreatedJoinToken,
    };
  },
});

const createCertificate = route({
  ...about,
  method: "POST",
  path: "/stet/access/certificates",
  operationId: "create_certificate",
  summary: "Sign a certificate for a tool, such as Prometheus or the commands of an operator",
  body: z.object({ name, request: z.string().max(16_384), roles: roles.optional() }),
  replies: { 201: "The certificate, followed by that of the authority" },
  errors: [409],
  records: ({ body }) => ({ target: [body.name], roles: body.roles }),

  async handle({ body, connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    const { name, request, roles } = body;
    if (roles !== undefined && !formatAllows(services.format(), "certificate-roles")) {
      const text =
        'Certificates can have roles after "stet cluster finish-upgrade": until then, a node of ' +
        "the version before would take them for an admin's";
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    const certificate = await services.certificates.certifyTool(name, request, roles ?? []);
    return { status: 201, json: { name, roles, certificate } satisfies CreatedCertificate };
  },
});

const listRevoked = route({
  ...about,
  access: "read",
  method: "GET",
  path: "/stet/access/revoked-certificates",
  operationId: "list_revoked_certificates",
  summary: "List the names whose certificates are revoked",
  replies: { 200: "Names and dates; certificates that were issued later are valid" },
  records: "nothing",

  handle(_request, { certificates }) {
    const revoked = certificates.listRevoked().map(({ name, atMs }) => ({
      name,
      revoked_at: new Date(atMs).toISOString(),
    }));
    return { status: 200, json: { revoked } };
  },
});

const revokeCertificate = route({
  ...about,
  method: "POST",
  path: "/stet/access/revoked-certificates",
  operationId: "revoke_certificate",
  summary: "Revoke the certificates of a name: connections with them close immediately",
  body: z.object({ name: z.string().min(1).max(253) }),
  replies: { 204: "Nodes do not accept them any more" },
  errors: [409, 503],
  records: ({ body }) => ({ target: [body.name] }),

  async handle({ body, connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    const { certificates, copies } = services;
    await certificates.revoke(body.name);
    const report = await copies.follow("access/revoked-certificates");
    requireCopiesCurrent(report, `The certificates of "${body.name}" are revoked`);
    return { status: 204 };
  },
});

const forgetRevocations = route({
  ...about,
  method: "POST",
  path: "/stet/access/revoked-certificates/forget",
  operationId: "forget_revocations",
  summary: "Drop old revocations, whose certificates have expired",
  body: z.strictObject({
    older_than: durationSchema()
      .pipe(z.number({ error: "is required" }))
      .describe("Longer than the lifetime of any certificate that nodes trust"),
    dry_run: z.boolean().default(false),
  }),
  replies: { 200: "The names that are no longer on the list" },
  errors: [400, 409, 503],
  dryRun: { in: "body", as: "dry_run" },
  records: ({ body }) => ({ target: [formatDuration(body.older_than)] }),

  async handle({ body, connection }, services) {
    refuseUnauthenticatedRemote(connection, services);
    const forgotten = await services.certificates.forgetRevocations(body.older_than, body.dry_run);
    return { status: 200, json: { forgotten: forgotten.map(({ name }) => name) } };
  },
});

export const certificateRoutes = [
  createAuthority,
  replaceAuthority,
  createJoinToken,
  createCertificate,
  listRevoked,
  revokeCertificate,
  forgetRevocations,
];
