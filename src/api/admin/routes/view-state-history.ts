import { z } from "zod";
import type { InvocationId } from "#core/model/index";
import { AdminError } from "../admin-error.ts";
import { invocationIdOf } from "../path-parameters.ts";
import { queryIntegerSchema } from "../request-body.ts";
import { route } from "../route.ts";
import { queryPartition } from "../views/inspectors.ts";
import { searchInvocations } from "../views/search-invocations.ts";
import {
  encodedJsonReply,
  fetchInvocationView,
  invocationNotFoundError,
} from "./view-invocation.ts";

/** Maximum invocations of the same key that are read on each side of the requested invocation. */
const NEIGHBOURS_MAX = 100;
const PREVIEW_DEFAULT = 4_000;
const PREVIEW_MAX = 1024 * 1024;

export const stateHistoryRoute = route({
  method: "GET",
  path: "/stet/invocations/{invocation_id}/state",
  operationId: "view_state_history",
  access: "read-payloads",
  subject: "state",
  keepsLimits: true,
  summary: "Get the state of an object before an invocation, and the changes while it ran",
  tag: "invocation",
  query: z.object({
    preview: queryIntegerSchema()
      .max(PREVIEW_MAX)
      .default(PREVIEW_DEFAULT)
      .describe("Bytes of each value"),
  }),
  replies: { 200: "Each value, with how it is known" },
  errors: [400, 404, 429, 503],
  records: "path",

  async handle({ params, query }, services) {
    const { inspection } = services;
    const id = invocationIdOf(params["invocation_id"]);
    const { service, key, scope, created_at, started_at } = await fetchInvocationView(
      id,
      inspection,
    );
    if (key === null) {
      const text = `'${service}' is a service: only virtual objects and workflows have state`;
      throw new AdminError("INVALID_ARGUMENT", text);
    }
    const around = (field: "since" | "until") =>
      searchInvocations(services, {
        names: { service, key, ...(scope !== null && { scope }) },
        others: [{ field, moment: { time: created_at } }],
        sort: field === "since" ? "oldest" : "newest",
        limit: NEIGHBOURS_MAX,
      });
    const [earlier, later] = await Promise.all([around("until"), around("since")]);
    // Ignore earlier invocations while the SQL index is incomplete: it may lack the invocation that
    // last wrote the state.
    const others = [
      ...(earlier.isIndexed ? earlier.invocations.toReversed() : []),
      ...later.invocations,
    ]
      .filter((other) => other.scope === scope && other.started_at !== null)
      .map((other) => other.id as InvocationId);
    const hasAllLater = later.isWhole || started_at === null;
    const historyQuery = { id, others, hasAllLater, previewBytes: query.preview };
    const partitionId = inspection.partitionOf(id);
    const view = await queryPartition(inspection, "console.state-history", {
      partitionId,
      ...historyQuery,
    });
    if (view === undefined) throw invocationNotFoundError(id);
    return encodedJsonReply(view);
  },
});
