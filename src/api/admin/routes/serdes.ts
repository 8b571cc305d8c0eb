import { z } from "zod";
import { errorMessage } from "#base/error-message";
import { revealHeaders } from "#base/secret";
import { joinPathSegments } from "#base/url-path";
import { parseDeploymentId } from "#core/model/index";
import type { SchemaSnapshot, StoredDeployment } from "#runtime/schema/index";
import { AdminError, deploymentNotFound } from "../admin-error.ts";
import type { DiscoverResponse } from "../discovery.ts";
import { describeErrorResponse, prefixWithDeploymentUri } from "../discovery-failure.ts";
import { findService } from "../find-service.ts";
import { type Route, route } from "../route.ts";

/** Header that tells the deployment which version of the serdes protocol the request uses. */
const PROTOCOL = ["x-restate-serdes-protocol", "v1"] as const;

/**
 * The OpenAPI summary and request headers of the two conversions: `decode` (stored value to JSON)
 * and `encode` (JSON to stored value).
 */
const DIRECTIONS = {
  decode: {
    summary: "Show a stored value as JSON",
    headers: [
      ["content-type", "application/octet-stream"],
      ["accept", "application/json"],
    ],
  },
  encode: {
    summary: "Turn JSON into a value as the service stores it",
    headers: [
      ["content-type", "application/json"],
      ["accept", "*/*"],
    ],
  },
} as const;

const querySchema = z.object({
  deployment: z
    .string()
    .refine((text) => parseDeploymentId(text).ok, { error: "bad format" })
    .optional()
    .describe("Who converts it; the latest deployment of the service if missing"),
});

/**
 * Routes that convert between stored values and JSON, by forwarding the request to the service's
 * deployment.
 */
export const serdeRoutes: readonly Route[] = Object.entries(DIRECTIONS).map(
  ([direction, { summary, headers }]) =>
    route({
      method: "POST",
      path: `/internal/services/{service}/serdes/${direction}/{serde}`,
      // Serde names contain slashes, such as greet/input.
      takesRest: true,
      operationId: `${direction}_with_serde`,
      access: "read",
      subject: "services",
      summary,
      tag: "service",
      query: querySchema,
      takes: "bytes",
      replies: { 200: "What the deployment answered" },
      errors: [400, 404, 500],
      bodySize: "text",
      records: "nothing",

      async handle({ params, query, body }, { registry, post }) {
        const { service = "", serde = "" } = params;
        const deployment = deploymentOf(registry.view(), service, query.deployment);
        const { uri, secretUri, httpVersion, lambda, googleAuth, additionalHeaders } = deployment;
        // Split at backslashes too: some servers treat a backslash as a slash, even when it is
        // encoded.
        const segments = ["serdes", service, direction, ...serde.split(/[/\\]/)];
        const path = `/${joinPathSegments(segments)}`;
        let answer: DiscoverResponse;
        try {
          answer = await post({
            uri,
            secretUri,
            httpVersion,
            lambda,
            googleAuth,
            headers: [...headers, PROTOCOL, ...revealHeaders(additionalHeaders)],
            path,
            body,
          });
        } catch (cause) {
          throw failed(prefixWithDeploymentUri(uri, errorMessage(cause)), cause);
        }
        const isSuccess = answer.status >= 200 && answer.status <= 299;
        if (isSuccess) return { status: 200, bytes: answer.body };
        const hint =
          "This might indicate the SDK doesn't support the serdes endpoint, or the serde name " +
          "doesn't exist. ";
        throw failed(describeErrorResponse(answer, hint));
      },
    }),
);

function deploymentOf(
  schema: SchemaSnapshot,
  service: string,
  id: string | undefined,
): StoredDeployment {
  const latest = findService(schema, service);
  if (id === undefined) return latest.deployment;
  const deployment = schema.storedDeployment(id);
  if (deployment === undefined) throw deploymentNotFound(id);
  return deployment;
}

function failed(reason: string, cause?: unknown): AdminError {
  return new AdminError("SERDE_FAILED", `Internal server error: ${reason}`, { cause });
}
