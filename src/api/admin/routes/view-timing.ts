/** Routes that show how an invocation or a handler spends its time. */
import { AdminError, serviceNotFound } from "../admin-error.ts";
import { invocationIdOf } from "../path-parameters.ts";
import { route } from "../route.ts";
import { viewTiming } from "../views/timing-view.ts";
import { sampleHandlerTimings, typicalStepTimings } from "../views/usual-steps.ts";
import { fetchInvocationView } from "./view-invocation.ts";

const about = {
  method: "GET",
  access: "read",
  subject: "invocations",
  keepsLimits: true,
  errors: [400, 404, 429, 503],
} as const;

const getTiming = route({
  ...about,
  path: "/stet/invocations/{invocation_id}/timing",
  operationId: "view_timing",
  summary: "Get the critical path of an invocation and of those that it called, and what is usual",
  tag: "invocation",
  replies: { 200: "A sentence and the path; both are empty without a journal" },
  records: "nothing",

  async handle({ params }, services) {
    const id = invocationIdOf(params["invocation_id"]);
    await fetchInvocationView(id, services.inspection);
    return { status: 200, json: await viewTiming(id, services) };
  },
});

const getSteps = route({
  ...about,
  path: "/stet/services/{service}/handlers/{handler}/steps",
  operationId: "view_handler_steps",
  summary: "Get the steps of a handler with their usual times, the most time-consuming first",
  tag: "service",
  replies: { 200: "Steps of the latest invocations that have succeeded" },
  records: "nothing",

  async handle({ params: { service = "", handler = "" } }, services) {
    const schema = services.registry.view();
    if (schema.serviceType(service) === undefined) throw serviceNotFound(service);
    if (schema.resolveHandler(service, handler) === undefined) {
      const text = `The service '${service}' has no handler '${handler}'`;
      throw new AdminError("HANDLER_NOT_FOUND", text);
    }
    return {
      status: 200,
      json: typicalStepTimings(await sampleHandlerTimings({ service, handler }, services)),
    };
  },
});

export const timingRoutes = [getTiming, getSteps];
