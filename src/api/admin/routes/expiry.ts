import { z } from "zod";
import { parseExpiresAfter } from "#core/model/services/object-settings";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import { AdminError, invalidField } from "../admin-error.ts";
import { forecastObjectExpiry } from "../expiry-forecast.ts";
import { findService } from "../find-service.ts";
import { route } from "../route.ts";

/**
 * Route that counts a service's objects by when they expire. Not available to tokens with access
 * restrictions, because it counts the objects of all scopes.
 */
export const objectExpiryRoute = route({
  method: "GET",
  path: "/stet/services/{service}/expiry",
  operationId: "view_expiry",
  access: "read",
  subject: "state",
  tag: "service",
  summary: "Count the objects of a service by when they expire, or would with another time",
  query: z.object({
    expires_after: z.string().optional().describe("Count as if the service had this time"),
    after: z.string().optional().describe("The next_page of the page before"),
  }),
  replies: { 200: "The counts of one page, and next_page unless it is the last; pages add up" },
  errors: [400, 404, 503],
  records: "nothing",

  async handle({ params, query }, services) {
    const { service } = findService(services.registry.view(), params["service"]);
    if (service.type !== "virtual-object") {
      const text = `'${service.name}' is no virtual object, and only those expire`;
      throw new AdminError("INVALID_ARGUMENT", text);
    }
    const { handler, expiresAfterMs: ownMs } = objectSettingsOf(service);
    const requested =
      query.expires_after === undefined ? undefined : parseExpiresAfter(query.expires_after);
    if (requested?.ok === false) throw invalidField("expires_after", requested.problem);
    const expiresAfterMs = requested === undefined ? ownMs : requested.value;
    const forecastQuery = { service: service.name, expiresAfterMs, handler, after: query.after };
    return { status: 200, json: await forecastObjectExpiry(services, forecastQuery) };
  },
});
