import { z } from "zod";
import { invocationIdOf } from "../path-parameters.ts";
import { queryNumber } from "../request-body.ts";
import { route } from "../route.ts";
import { eventStream } from "../views/event-stream.ts";
import { followInvocation, parseFollowPosition } from "../views/follow-invocation.ts";
import { watchInvocations } from "../views/watch-invocations.ts";
import { readInvocation } from "./view-invocation.ts";

export const watchChanges = route({
  method: "GET",
  path: "/stet/changes",
  operationId: "watch_changes",
  access: "read-payloads",
  subject: "invocations",
  keepsLimits: true,
  summary: "Server-sent events: what changes at one invocation, or which invocations change",
  tag: "invocation",
  query: z.object({
    invocation: z.string().optional().describe("Id of the invocation to follow"),
    from: queryNumber().default(0).describe("The length of the journal that is known already"),
  }),
  replies: {
    200: "Events, at most four a second; last-event-id goes on behind one",
    204: "The invocation has ended, and the client was told",
  },
  errors: [400, 404, 429, 503],
  records: ({ query }) => ({ target: [query.invocation] }),

  async handle({ query, lastEventId, signal: client }, services) {
    const { inspection, changes, streams } = services;
    if (query.invocation === undefined) {
      streams.take(client);
      const isResumed = lastEventId !== undefined;
      return eventStream(watchInvocations(changes, { client, isResumed }));
    }
    const id = invocationIdOf(query.invocation);
    const from = parseFollowPosition(lastEventId, query.from);
    if (from.isOver) return { status: 204 };
    await readInvocation(id, inspection);
    streams.take(client);
    return eventStream(followInvocation(id, { from, client }, services));
  },
});
