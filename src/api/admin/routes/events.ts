/** Routes for the destinations of outgoing events, and for the rules that send events. */

import { z } from "zod";
import { formatDuration } from "#base/duration";
import {
  type DestinationChangeResult,
  type EventDestination,
  type EventService,
  findHeaderProblem,
  findSecretProblem,
  type StoredEventRule,
  unexpiredSecrets,
} from "#connectors/events/index";
import type {
  EventDestinationList,
  EventDestinationReply,
  EventRule,
  EventRuleList,
} from "#core/api-types/events";
import { eventServiceOf, isEventService } from "#core/model/index";
import { urlOriginOf } from "#security/audit/audit-fields";
import { invalidField, serviceNotFound } from "../admin-error.ts";
import type { AdminServices } from "../admin-services.ts";
import { durationSchema } from "../duration-schema.ts";
import { createRouteBuilder } from "../route.ts";

export interface OutgoingEventServices
  extends Pick<AdminServices, "clock" | "copies" | "registry"> {
  /**
   * Returns the service that manages the destinations and rules of outgoing events. The first call
   * loads it.
   */
  readonly events: () => Promise<EventService>;
}

const route = createRouteBuilder<OutgoingEventServices>();

export const EVENT_DESTINATIONS_PATH = "/stet/events/destinations";
const RULES = "/stet/events/rules";
const NAME = /^[a-zA-Z0-9][\w-]{0,63}$/;
const HEADERS_MAX = 32;
const TEXT_LENGTH_MAX = 4_096;
const CONCURRENCY_MAX = 1_024;
const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const about = { subject: "events", tag: "event", refusesBodyIn: "json" } as const;

/** Builds a schema for a text that may be a secret. Its error messages do not quote the text. */
function checkedText(findProblem: (text: string) => string | undefined) {
  return z
    .string()
    .max(TEXT_LENGTH_MAX)
    .superRefine((text, context) => {
      const message = findProblem(text);
      if (message !== undefined) context.addIssue({ code: "custom", message });
    });
}

function duration(minMs: number, maxMs: number) {
  return durationSchema().refine((ms) => ms === undefined || (ms >= minMs && ms <= maxMs), {
    error: `expected a duration from ${formatDuration(minMs)} to ${formatDuration(maxMs)}`,
  });
}

function findUrlProblem(text: string): string | undefined {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    return "expected an absolute URL that begins with http:// or https://";
  }
  if (url.username === "" && url.password === "") return undefined;
  return "a user name and password in the URL are not sent; set the header authorization instead";
}

const destinationSchema = z.strictObject({
  url: checkedText(findUrlProblem).optional(),
  headers: z.record(z.string(), z.string().max(TEXT_LENGTH_MAX)).optional(),
  secret: checkedText(findSecretProblem).optional().describe("Generated if left out"),
  kafka: z
    .strictObject({
      cluster: z.string().min(1).max(TEXT_LENGTH_MAX),
      topic: z.string().regex(/^[\w.-]{1,249}$/, "expected the name of a Kafka topic"),
    })
    .optional(),
  timeout: duration(10, 5 * MINUTE_MS),
  concurrency: z.int().min(1).max(CONCURRENCY_MAX).optional(),
  retry_initial_interval: duration(10, DAY_MS),
  retry_max_interval: duration(10, DAY_MS),
  retry_for: duration(0, 30 * DAY_MS),
  retention: duration(MINUTE_MS, 365 * DAY_MS),
});

/**
 * Returns the name in the request's path, after validating it.
 * @throws AdminError if the name is not valid
 */
function newName({ name = "" }: Readonly<Record<string, string>>): string {
  if (NAME.test(name)) return name;
  throw invalidField("name", "expected up to 64 letters, digits, - and _");
}

function destinationBody(
  destination: EventDestination,
  eventService: EventService,
  nowMs: number,
): EventDestinationReply {
  const { name, receiver } = destination;
  const receiverFields =
    receiver.type === "kafka"
      ? { kafka: { cluster: receiver.cluster, topic: receiver.topic } }
      : {
          origin: eventService.originOf(receiver),
          header_names: receiver.headers.map(([header]) => header),
          old_secrets_expire_at: unexpiredSecrets(receiver, nowMs).flatMap(({ expiresAtMs }) =>
            expiresAtMs === undefined ? [] : [new Date(expiresAtMs).toISOString()],
          ),
        };
  return {
    name,
    type: receiver.type,
    service: eventServiceOf(name),
    ...receiverFields,
    timeout: formatDuration(destination.timeoutMs),
    concurrency: destination.concurrency,
    retry_initial_interval: formatDuration(destination.retryInitialMs),
    retry_max_interval: formatDuration(destination.retryMaxMs),
    retry_for: formatDuration(destination.retryForMs),
    retention: formatDuration(destination.retentionMs),
  };
}

function changedBody(
  changed: DestinationChangeResult,
  eventService: EventService,
  nowMs: number,
): EventDestinationReply {
  return {
    ...destinationBody(changed.destination, eventService, nowMs),
    secret: changed.generatedSecret,
  };
}

const listDestinations = route({
  ...about,
  method: "GET",
  path: EVENT_DESTINATIONS_PATH,
  operationId: "list_event_destinations",
  access: "read",
  summary: "List the destinations of events",
  replies: { 200: "The destinations, without their secrets" },
  records: "nothing",

  async handle(_request, { events, clock }) {
    const eventService = await events();
    const { destinations } = await eventService.read();
    const bodies = destinations.map((each) => destinationBody(each, eventService, clock.nowMs()));
    return { status: 200, json: { destinations: bodies } satisfies EventDestinationList };
  },
});

const getDestination = route({
  ...about,
  method: "GET",
  path: `${EVENT_DESTINATIONS_PATH}/{name}`,
  operationId: "get_event_destination",
  access: "read",
  summary: "Get a destination of events",
  replies: { 200: "The destination, without its secrets" },
  errors: [404],
  records: "nothing",

  async handle({ params }, { events, clock }) {
    const eventService = await events();
    const destination = await eventService.destination(params["name"] ?? "");
    return { status: 200, json: destinationBody(destination, eventService, clock.nowMs()) };
  },
});

const setDestination = route({
  ...about,
  method: "PUT",
  path: `${EVENT_DESTINATIONS_PATH}/{name}`,
  operationId: "set_event_destination",
  access: "change",
  summary: "Create a destination of events, or change the given fields",
  body: destinationSchema,
  replies: { 200: "Changed", 201: "Created; a generated secret is shown only here" },
  errors: [400, 404, 409, 422],
  bodySize: "lists",
  records: ({ body }) => ({
    to: urlOriginOf(body.url),
    kafka: body.kafka && `${body.kafka.cluster}/${body.kafka.topic}`,
    headers: body.headers && Object.keys(body.headers),
  }),

  async handle({ params, body }, { events, clock }) {
    const name = newName(params);
    const headers = body.headers && Object.entries(body.headers);
    const problem = headers?.map((header) => findHeaderProblem(...header)).find(Boolean);
    if (problem !== undefined) throw invalidField("headers", problem);
    if ((headers?.length ?? 0) > HEADERS_MAX) {
      throw invalidField("headers", `there are more than ${HEADERS_MAX}`);
    }
    const given = Object.entries({
      timeoutMs: body.timeout,
      concurrency: body.concurrency,
      retryInitialMs: body.retry_initial_interval,
      retryMaxMs: body.retry_max_interval,
      retryForMs: body.retry_for,
      retentionMs: body.retention,
    });
    const settings = Object.fromEntries(given.filter(([, value]) => value !== undefined));
    const { url, secret, kafka } = body;
    const eventService = await events();
    const changed = await eventService.setDestination(name, {
      url,
      headers,
      secret,
      kafka,
      settings,
    });
    return {
      status: changed.isNew ? 201 : 200,
      json: changedBody(changed, eventService, clock.nowMs()),
    };
  },
});

const rotateSecret = route({
  ...about,
  method: "POST",
  path: `${EVENT_DESTINATIONS_PATH}/{name}/rotate-secret`,
  operationId: "rotate_event_secret",
  access: "change",
  summary: "Sign webhooks with a new secret, and for a while with the old one as well",
  body: z.strictObject({
    secret: checkedText(findSecretProblem).optional().describe("Generated if left out"),
    overlap: duration(0, 30 * DAY_MS),
  }),
  replies: { 200: "The destination; a generated secret is shown only here" },
  errors: [400, 404],
  records: "path",

  async handle({ params, body: { secret, overlap: overlapMs = DAY_MS } }, services) {
    const { events, clock, copies } = services;
    const eventService = await events();
    const changed = await eventService.rotateSecret(params["name"] ?? "", { secret, overlapMs });
    // If the backups lack the new secret, report that in the response instead of failing with
    // `BACKUP_PENDING`, because only this response shows the secret.
    const { pending } = await copies.follow("schema/events");
    const behind = pending.length > 0 && { backups_pending: pending };
    return {
      status: 200,
      json: {
        ...changedBody(changed, eventService, clock.nowMs()),
        ...behind,
      } satisfies EventDestinationReply,
    };
  },
});

const deleteDestination = route({
  ...about,
  method: "DELETE",
  path: `${EVENT_DESTINATIONS_PATH}/{name}`,
  operationId: "delete_event_destination",
  access: "change",
  summary: "Delete a destination of events",
  replies: { 204: "Deleted; undelivered events wait until it is created again" },
  errors: [404, 409],
  records: "path",

  async handle({ params }, { events }) {
    await (await events()).deleteDestination(params["name"] ?? "");
    return { status: 204 };
  },
});

const FLAGS = {
  completed: "onCompleted",
  failed: "onFailed",
  paused: "onPaused",
  promoted: "onPromoted",
  "rolled-back": "onRolledBack",
} as const satisfies Record<string, keyof StoredEventRule>;
const OCCASIONS = Object.keys(FLAGS) as (keyof typeof FLAGS)[];

function ruleBody(rule: StoredEventRule): EventRule {
  const { name, destination, service = "*", handler = "*" } = rule;
  const on = OCCASIONS.filter((each) => rule[FLAGS[each]]);
  return { name, destination, service, handler, on, include_result: rule.includesResult };
}

const listRules = route({
  ...about,
  method: "GET",
  path: RULES,
  operationId: "list_event_rules",
  access: "read",
  summary: "List the rules that send events",
  replies: { 200: "The rules" },
  records: "nothing",

  async handle(_request, { events }) {
    const { rules } = await (await events()).read();
    return { status: 200, json: { rules: rules.map(ruleBody) } satisfies EventRuleList };
  },
});

const nameOrAll = z.string().regex(/^(?:\*|[\w.-]{1,256})$/, "expected a name, or * for all");

const setRule = route({
  ...about,
  method: "PUT",
  path: `${RULES}/{name}`,
  operationId: "set_event_rule",
  access: "change",
  summary: "Create or replace a rule that sends events about invocations or releases",
  body: z.strictObject({
    destination: z.string().max(TEXT_LENGTH_MAX),
    service: nameOrAll,
    handler: nameOrAll.default("*"),
    on: z.array(z.enum(OCCASIONS)).min(1).default(["completed", "failed"]),
    include_result: z.boolean().default(true).describe("The result, or the text of the error"),
    force: z.boolean().default(false).describe("Accept a handler that is not registered yet"),
  }),
  replies: { 200: "The rule, which all partitions follow" },
  errors: [400, 404, 422, 503],
  records: ({ body }) => ({
    target: [body.service, body.handler],
    destination: body.destination,
    on: body.on,
    include_result: body.include_result,
  }),

  async handle({ params, body }, { events, registry }) {
    const [service, handler] = [body.service, body.handler].map((name) =>
      name === "*" ? undefined : name,
    );
    if (service !== undefined && isEventService(service)) {
      throw invalidField("service", "deliveries of events cause no events");
    }
    if (service !== undefined && !body.force) {
      const handlers = registry.view().handlerNames(service);
      if (handlers.length === 0) throw serviceNotFound(service);
      if (handler !== undefined && !handlers.includes(handler)) {
        throw invalidField("handler", `${service} has ${handlers.join(", ")}`, "HANDLER_NOT_FOUND");
      }
    }
    const rule = {
      name: newName(params),
      destination: body.destination,
      service,
      handler,
      onCompleted: body.on.includes("completed"),
      onFailed: body.on.includes("failed"),
      onPaused: body.on.includes("paused") || undefined,
      onPromoted: body.on.includes("promoted") || undefined,
      onRolledBack: body.on.includes("rolled-back") || undefined,
      includesResult: body.include_result,
    };
    await (await events()).setRule(rule);
    return { status: 200, json: ruleBody(rule) };
  },
});

const deleteRule = route({
  ...about,
  method: "DELETE",
  path: `${RULES}/{name}`,
  operationId: "delete_event_rule",
  access: "change",
  summary: "Delete a rule that sends events",
  replies: { 204: "Deleted; the events that it has sent are still delivered" },
  errors: [404, 503],
  records: "path",

  async handle({ params }, { events }) {
    await (await events()).deleteRule(params["name"] ?? "");
    return { status: 204 };
  },
});

export const eventRoutes = [
  listDestinations,
  getDestination,
  setDestination,
  rotateSecret,
  deleteDestination,
  listRules,
  setRule,
  deleteRule,
];
