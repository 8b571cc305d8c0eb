/**
 * Routes for the console data that all operators share: saved views, and failure causes that are
 * marked as known.
 */
import { z } from "zod";
import type { Authorship } from "#core/api-types/saved-views";
import type { Identity } from "#security/auth/identity";
import { invalidField } from "../admin-error.ts";
import { durationSchema } from "../duration-schema.ts";
import { route } from "../route.ts";

const VIEWS = "/stet/views";
const KNOWN = "/stet/known-causes";
const NAME_LENGTH_MAX = 80;
const LINK_LENGTH_MAX = 8_192;
const NOTE_LENGTH_MAX = 500;
const DAY_MS = 86_400_000;
const KNOWN_DAYS = 30;
const KNOWN_DAYS_MAX = 365;
/**
 * Matches a link that begins with the name of a page, so a saved view cannot lead out of the
 * console.
 */
const LINK = /^(?:[a-z][a-z-]*(?:\/(?!(?:\.|%2e){1,2}(?:[/?]|$))[^\s/\\?#]+)*)?(?:\?[^\s#]*)?$/i;
const about = { subject: "board", tag: "console", refusesBodyIn: "json" } as const;

/**
 * Validates a name from a request, and returns it.
 * @throws AdminError if the name is not valid
 */
function checkedName(field: string, name = ""): string {
  const isFine = name.length <= NAME_LENGTH_MAX && /^(?!\s)[^\p{Cc}]+(?<!\s)$/u.test(name);
  // Refuse the names "." and "..", which HTTP clients remove from URL paths.
  if (isFine && name !== "." && name !== "..") return name;
  throw invalidField(
    field,
    `expected up to ${NAME_LENGTH_MAX} characters on one line, without spaces around them`,
  );
}

function signature({ name, proof }: Identity, nowMs: number): Authorship {
  return { by: proof === "open" ? null : name, at: new Date(nowMs).toISOString() };
}

const listViews = route({
  ...about,
  method: "GET",
  path: VIEWS,
  operationId: "list_views",
  access: "read",
  summary: "List the saved views of the console",
  replies: { 200: "The views, in the order of their names" },
  records: "nothing",

  async handle(_request, { board }) {
    return { status: 200, json: { views: await board.views() } };
  },
});

const saveView = route({
  ...about,
  method: "PUT",
  path: `${VIEWS}/{name}`,
  operationId: "save_view",
  access: "change",
  summary: "Save a view of the console under a name, for everyone",
  body: z.strictObject({
    link: z
      .string()
      .max(LINK_LENGTH_MAX)
      .regex(LINK, "expected what follows /ui/ in a link, such as invocations?show=failing")
      .describe("Path and query below /ui/"),
    description: z.string().max(NOTE_LENGTH_MAX).default(""),
    replace: z.boolean().default(false).describe("Also if the name has another link"),
  }),
  replies: { 200: "The view" },
  errors: [400, 409, 422],
  records: "path",

  async handle({ params, body: { link, description, replace }, identity }, { board, clock }) {
    const name = checkedName("name", params["name"]);
    const view = { name, link, description, ...signature(identity, clock.nowMs()) };
    await board.saveView(view, { replaces: replace });
    return { status: 200, json: view };
  },
});

const deleteView = route({
  ...about,
  method: "DELETE",
  path: `${VIEWS}/{name}`,
  operationId: "delete_view",
  access: "change",
  summary: "Delete a saved view",
  replies: { 204: "Deleted" },
  errors: [404],
  records: "path",

  async handle({ params }, { board }) {
    await board.deleteView(params["name"] ?? "");
    return { status: 204 };
  },
});

const listKnown = route({
  ...about,
  method: "GET",
  path: KNOWN,
  operationId: "list_known_causes",
  access: "read",
  summary: "List the causes that are marked as known",
  replies: { 200: "The fingerprints of the causes, with their notes" },
  records: "nothing",

  async handle(_request, { board }) {
    return { status: 200, json: { known_causes: await board.knownCauses() } };
  },
});

const markKnown = route({
  ...about,
  method: "PUT",
  path: `${KNOWN}/{fingerprint}`,
  operationId: "mark_cause_known",
  access: "change",
  summary: "Mark a cause as known, with a note for everyone",
  body: z.strictObject({
    note: z.string().max(NOTE_LENGTH_MAX).default(""),
    for: durationSchema()
      .refine((ms) => ms === undefined || (ms > 0 && ms <= KNOWN_DAYS_MAX * DAY_MS), {
        error: `expected a duration of up to ${KNOWN_DAYS_MAX}d`,
      })
      .describe(`How long the mark stays; ${KNOWN_DAYS}d if left out`),
  }),
  replies: { 200: "The mark" },
  errors: [400, 409, 422],
  records: "path",

  async handle({ params, body, identity }, { board, clock }) {
    const nowMs = clock.nowMs();
    const cause = {
      fingerprint: checkedName("fingerprint", params["fingerprint"]),
      note: body.note,
      until: new Date(nowMs + (body.for ?? KNOWN_DAYS * DAY_MS)).toISOString(),
      ...signature(identity, nowMs),
    };
    await board.markKnown(cause);
    return { status: 200, json: cause };
  },
});

const unmarkKnown = route({
  ...about,
  method: "DELETE",
  path: `${KNOWN}/{fingerprint}`,
  operationId: "unmark_cause_known",
  access: "change",
  summary: "Remove the mark of a known cause",
  replies: { 204: "The cause has no mark" },
  records: "path",

  async handle({ params }, { board }) {
    await board.unmarkKnown(params["fingerprint"] ?? "");
    return { status: 204 };
  },
});

export const boardRoutes = [listViews, saveView, deleteView, listKnown, markKnown, unmarkKnown];
