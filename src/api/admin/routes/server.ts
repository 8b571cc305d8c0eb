import type { VersionReply } from "#core/api-types/server";
import { route } from "../route.ts";
import { ADMIN_API_VERSION_MAX, ADMIN_API_VERSION_MIN } from "../router.ts";

const about = { method: "GET", access: "read", subject: "server" } as const;

export const healthRoute = route({
  ...about,
  path: "/health",
  operationId: "health",
  summary: "Health check",
  tag: "health",
  replies: { 200: "The admin API is ready" },
  records: "nothing",
  handle: () => ({ status: 200 }),
});

export const versionRoute = route({
  ...about,
  path: "/version",
  operationId: "version",
  summary: "Admin version information",
  tag: "version",
  replies: { 200: "Versions of the server and of this API" },
  records: "nothing",

  handle(_request, { versionInfo }) {
    return {
      status: 200,
      json: {
        version: versionInfo.version,
        stet_version: versionInfo.ownVersion,
        min_admin_api_version: ADMIN_API_VERSION_MIN,
        max_admin_api_version: ADMIN_API_VERSION_MAX,
        ingress_endpoint: versionInfo.ingressEndpoint,
        ingress_requires_token: versionInfo.ingressRequiresToken,
        features: versionInfo.features,
      } satisfies VersionReply,
    };
  },
});

export const adminOpenApiRoute = route({
  ...about,
  path: "/openapi",
  operationId: "openapi_spec",
  summary: "OpenAPI specification",
  tag: "openapi",
  replies: { 200: "OpenAPI 3.1 of this API" },
  records: "nothing",
  handle: async (_request, { adminOpenApi }) => ({ status: 200, json: await adminOpenApi() }),
});
