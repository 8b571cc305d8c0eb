import { z } from "zod";
import type { MoveBackReply } from "#core/api-types/releases";
import type { DeploymentId } from "#core/model/index";
import type { SchemaSnapshot } from "#runtime/schema/index";
import { isReleaseRunning, lastReleaseChange, type Release } from "#runtime/schema/release";
import { requireRelease } from "#runtime/schema/release-changes";
import { AdminError } from "../admin-error.ts";
import { createRowQuery } from "../ask-rows.ts";
import { findRollbackLeftovers } from "../left-invocations.ts";
import { RollbackInvocationMover } from "../move-back.ts";
import { deploymentIdOf, invocationIdOf } from "../path-parameters.ts";
import { requireReplayCheckAllowed } from "../replay-check.ts";
import { route } from "../route.ts";
import { RELEASES_PATH } from "./releases.ts";

export const moveInvocationsBackRoute = route({
  method: "POST",
  path: `${RELEASES_PATH}/{deployment}/move-back`,
  operationId: "move_back_invocations",
  access: "change",
  subject: "deployments",
  summary: "After a rollback, move invocations that pass the replay check to the old deployment",
  tag: "deployment",
  body: z.strictObject({
    dry_run: z.boolean().default(false).describe("Check them, and change nothing"),
    resume_paused: z.boolean().default(false).describe("Also those that an operator has paused"),
    after: z.string().optional().describe("`next` of the page before"),
    limit: z.int().min(1).max(100).default(50).describe("Invocations in this page"),
  }),
  refusesBodyIn: "json",
  dryRun: { in: "body", as: "dry_run" },
  replies: { 200: "One page of the invocations on the deployment, each with its outcome" },
  errors: [400, 404, 409, 422, 429, 500],
  records: ({ body }) => ({ resume_paused: body.resume_paused || undefined }),

  async handle(request, services) {
    const { params, body, identity, signal } = request;
    const ask = createRowQuery(requireReplayCheckAllowed(services, identity), signal);
    const id = deploymentIdOf(params["deployment"]);
    const after = body.after === undefined ? undefined : invocationIdOf(body.after);
    const release = requireWithdrawn(await services.registry.latest(), id);
    const { page, remaining } = await findRollbackLeftovers(ask, release, {
      after,
      limit: body.limit,
    });
    const options = { isDryRun: body.dry_run, resumesPaused: body.resume_paused };
    const invocations = await new RollbackInvocationMover(services, request, ask).run(
      page,
      options,
    );
    const next = remaining === 0 ? null : (page.at(-1)?.id ?? null);
    const moved = invocations.filter(({ outcome }) => outcome === "moved").map((each) => each.id);
    return {
      status: 200,
      json: { invocations, remaining, next } satisfies MoveBackReply,
      recorded: { details: { moved } },
    };
  },
});

/**
 * Returns the gradual release of a deployment that was rolled back or removed.
 * @throws AdminError if the release is running or was promoted, or the deployment takes new calls
 *   again
 */
function requireWithdrawn(schema: SchemaSnapshot, id: DeploymentId): Release {
  const release = requireRelease(schema.document, id);
  if (isReleaseRunning(release))
    throw new AdminError(
      "RELEASE_RUNNING",
      `The release of '${id}' is running. Roll it back first`,
    );
  const stored = schema.storedDeployment(id);
  if (lastReleaseChange(release).state !== "promoted" && (stored?.isHeld ?? stored === undefined))
    return release;
  const text =
    `The deployment '${id}' was promoted, or registered again without a share. To move its ` +
    "invocations, pause them and resume them with another deployment";
  throw new AdminError("RELEASE_ENDED", text);
}
