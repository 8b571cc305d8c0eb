/** The routes that `stet import` uses. Each is safe to retry. */
import { z } from "zod";
import { isValidInstanceKey } from "#backup/import/check-rows";
import type { ImportService } from "#backup/import/import-service";
import { IMPORT_PATH, IMPORT_ROWS_MAX, IMPORT_STAGES } from "#core/api-types/import";
import { TIME_MS_MAX } from "#core/model/index";
import { invalidField } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { deploymentAuthSchema, requireAudienceAllowed } from "../deployment-auth.ts";
import { additionalHeadersSchema, parseDeploymentConnection } from "../deployment-request.ts";
import { discoverDeployment } from "../discovery.ts";
import { deploymentIdOf, invocationIdOf } from "../path-parameters.ts";
import { createRouteBuilder } from "../route.ts";
import { connectionAuditDetails } from "../route-audit-details.ts";
import { requireRulesApplied } from "./rules.ts";

export interface ImportServices {
  readonly imports: Pick<ImportService, keyof ImportService>;
}

const route = createRouteBuilder<AdminServices & ImportServices>();

const ONE = `${IMPORT_PATH}/{import}`;
const changing = {
  access: "change",
  subject: "cluster",
  tag: "import",
  refusesBodyIn: "json",
  errors: [400, 409, 503],
} as const;

function importIdOf({ import: id = "" }: Readonly<Record<string, string>>): string {
  if (/^[\w-]{1,64}$/.test(id)) return id;
  throw invalidField("import", "expected up to 64 letters, digits and dashes");
}

const status = route({
  method: "GET",
  path: IMPORT_PATH,
  operationId: "get_import",
  access: "read",
  subject: "cluster",
  tag: "import",
  summary: "Tell whether the cluster can take an import, or how far its import is",
  replies: { 200: "The import, or why none can begin; empty for a new cluster" },
  records: "nothing",
  handle: async (_request, { imports }) => ({ status: 200, json: await imports.status() }),
});

const advance = route({
  ...changing,
  method: "PUT",
  path: ONE,
  operationId: "advance_import",
  summary: "Pause a new cluster for an import, or complete or abandon the import",
  body: z.strictObject({
    stage: z.enum(IMPORT_STAGES),
    standstill: z.string().max(200).optional().describe("Describes the source; cannot change"),
  }),
  replies: { 204: "The stage is stored" },
  records: ({ body }) => ({ stage: body.stage }),
  async handle({ params, body }, { imports, awaitLimits }) {
    await imports.advance({ id: importIdOf(params), ...body });
    // Queued calls are imported next, so wait until the flow-control rules and pauses imported so
    // far are in force.
    if (body.stage === "copying") await requireRulesApplied(awaitLimits);
    return { status: 204 };
  },
});

const deployment = route({
  ...changing,
  method: "PUT",
  path: `${ONE}/deployments/{deployment}`,
  operationId: "import_deployment",
  summary: "Register a deployment with the id and the revisions that it has on the source",
  body: z
    .strictObject({
      uri: z.string().optional(),
      arn: z.string().optional(),
      assume_role_arn: z.string().nullish(),
      use_http_11: z.boolean().optional(),
      additional_headers: additionalHeadersSchema,
      auth: deploymentAuthSchema,
      metadata: z.record(z.string(), z.string()).default({}),
      created_at_ms: z.int().min(0).max(TIME_MS_MAX),
      services: z.array(z.strictObject({ name: z.string(), revision: z.int().min(1) })),
    })
    .refine((body) => (body.uri ?? body.arn) !== undefined, { error: "missing field `uri`" }),
  bodySize: "lists",
  replies: { 204: "The deployment is registered" },
  errors: [400, 409, 500, 503],
  records: ({ body }) => connectionAuditDetails(body),
  async handle(request, services) {
    const { params, body } = request;
    const id = deploymentIdOf(params["deployment"]);
    await services.imports.requireCopying(importIdOf(params));
    const connection = parseDeploymentConnection(body);
    requireAudienceAllowed(connection, request.identity, services.registry.view());
    await services.registry.importDeployment({
      ...connection,
      id,
      metadata: body.metadata,
      createdAtMs: body.created_at_ms,
      revisions: new Map(body.services.map(({ name, revision }) => [name, revision])),
      discovered: await discoverDeployment(services, connection, request),
    });
    services.noteDeploymentChange();
    return { status: 204 };
  },
});

const rows = route({
  ...changing,
  method: "POST",
  path: `${ONE}/rows`,
  operationId: "import_rows",
  summary: "Store state, promises and invocations, in the binary form of `stet import`",
  takes: "bytes",
  bodySize: "payloads",
  replies: { 204: "The rows are durable" },
  records: "path",
  async handle({ params, body }, { imports }) {
    const count = await imports.store(importIdOf(params), body);
    return { status: 204, recorded: { details: { rows: count } } };
  },
});

const rowNameSchema = z.discriminatedUnion("kind", [
  z.strictObject({
    kind: z.enum(["state", "promise"]),
    instance: z.string().refine(isValidInstanceKey, { error: "expected scope/service/key" }),
    name: z.string(),
  }),
  z.strictObject({
    kind: z.enum(["invocation", "entries"]),
    id: z.string(),
    from: z.int().min(0),
    count: z.int().min(0),
  }),
]);

const digests = route({
  ...changing,
  method: "POST",
  path: `${ONE}/digests`,
  operationId: "compare_imported_rows",
  summary: "Read imported rows back, and return a digest of each",
  body: z.strictObject({ rows: z.array(rowNameSchema).max(IMPORT_ROWS_MAX) }),
  bodySize: "lists",
  replies: { 200: "The digests in the order of the request; null for a missing row" },
  records: ({ body }) => ({ rows: body.rows.length }),
  async handle({ params, body }, { imports }) {
    const names = body.rows.map((row) =>
      "id" in row ? { ...row, id: invocationIdOf(row.id) } : row,
    );
    return { status: 200, json: await imports.digests(importIdOf(params), names) };
  },
});

export const importRoutes = [status, advance, deployment, rows, digests];
