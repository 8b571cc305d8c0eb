/**
 * Routes for gradual releases. A release begins with `POST /deployments`, and has the id of its
 * deployment.
 */
import { z } from "zod";
import type { ReleaseList, ReleaseReply } from "#core/api-types/releases";
import { describeRelease } from "#runtime/releases/describe-release";
import type { ReleaseController } from "#runtime/releases/release-controller";
import { isReleaseRunning, type Release } from "#runtime/schema/release";
import {
  adjustRelease,
  applyReleaseDecision,
  requireRelease,
} from "#runtime/schema/release-changes";
import type { AdminServices } from "../admin-services.ts";
import { awaitObjectExpiryApplied, awaitServiceSettingsApplied } from "../declared-limits.ts";
import { changeWithExpiryForecast } from "../expiry-forecast.ts";
import { deploymentIdOf } from "../path-parameters.ts";
import { releaseOptionsOf, releaseSchema } from "../release-request.ts";
import { queryBooleanSchema } from "../request-body.ts";
import { createRouteBuilder } from "../route.ts";

export interface ReleaseServices extends AdminServices {
  readonly releases: Pick<ReleaseController, "inspect">;
}

const route = createRouteBuilder<ReleaseServices>();

export const RELEASES_PATH = "/stet/releases";
const about = { subject: "deployments", tag: "deployment", refusesBodyIn: "json" } as const;

/**
 * Describes a gradual release with its current statistics. This queries all nodes, so every node
 * that is not listed in `silent_nodes` has applied the release as shown.
 */
async function inspected({ releases }: ReleaseServices, release: Release): Promise<ReleaseReply> {
  const { figures, decision, waitsFor, silentNodes } = await releases.inspect(release);
  return {
    ...describeRelease(release),
    figures,
    waits_for:
      decision === undefined ? waitsFor : `Stet, which is about to act: ${decision.reason}`,
    silent_nodes: silentNodes.length === 0 ? undefined : silentNodes,
  };
}

const listReleases = route({
  ...about,
  method: "GET",
  path: RELEASES_PATH,
  operationId: "list_releases",
  access: "read",
  summary: "List the running releases with their figures, and the last ones that have ended",
  replies: { 200: "The releases, newest first" },
  records: "nothing",

  async handle(_request, services) {
    const { releases: all = [] } = (await services.registry.latest()).document;
    const releases = await Promise.all(
      all
        .toReversed()
        .map((each) =>
          isReleaseRunning(each) ? inspected(services, each) : describeRelease(each),
        ),
    );
    return { status: 200, json: { releases } satisfies ReleaseList };
  },
});

const getRelease = route({
  ...about,
  method: "GET",
  path: `${RELEASES_PATH}/{deployment}`,
  operationId: "get_release",
  access: "read",
  summary: "Get the last release of a deployment",
  replies: { 200: "The release; with its figures while it is running" },
  errors: [400, 404],
  records: "nothing",

  async handle({ params }, services) {
    const id = deploymentIdOf(params["deployment"]);
    const release = requireRelease((await services.registry.latest()).document, id);
    const json = isReleaseRunning(release)
      ? await inspected(services, release)
      : describeRelease(release);
    return { status: 200, json };
  },
});

const changeRelease = route({
  ...about,
  method: "PATCH",
  path: `${RELEASES_PATH}/{deployment}`,
  operationId: "change_release",
  access: "change",
  summary: "Give a running release another share, other steps or other limits",
  body: releaseSchema,
  replies: { 200: "The release. With `percent`, Stet takes no further steps" },
  errors: [400, 404, 409, 413, 422],
  records: ({ body }) => ({ ...body }),

  async handle({ params, body }, services) {
    const id = deploymentIdOf(params["deployment"]);
    const { fingerprint } = services.registry;
    const { document } = await services.registry.changeReleases((before, nowMs) =>
      adjustRelease(before, { id, requested: releaseOptionsOf(body), fingerprint }, nowMs),
    );
    return { status: 200, json: await inspected(services, requireRelease(document, id)) };
  },
});

function ending(to: "promoted" | "rolled-back", names: { verb: string; id: string; text: string }) {
  return route({
    ...about,
    method: "POST",
    path: `${RELEASES_PATH}/{deployment}/${names.verb}`,
    operationId: names.id,
    access: "change",
    summary: names.text,
    query: z.object({ dry_run: queryBooleanSchema() }),
    dryRun: { in: "query", as: "dry_run" },
    replies: { 200: "The release, also if it had ended like this before" },
    errors: [400, 404, 409, 503],
    records: "path",

    async handle({ params, query }, services) {
      const { registry } = services;
      const id = deploymentIdOf(params["deployment"]);
      const before = await registry.latest();
      const isPromoted = to === "promoted";
      const { services: names } = requireRelease(before.document, id);
      const plan = { isDryRun: query.dry_run === true, names: isPromoted ? names : [] };
      const { snapshot, expiry } = await changeWithExpiryForecast(
        services,
        plan,
        async (isDryRun) => ({
          snapshot: await registry.changeReleases(
            (document, nowMs) =>
              applyReleaseDecision(
                document,
                requireRelease(document, id),
                { to, by: "operator" },
                nowMs,
              ),
            isDryRun,
          ),
        }),
      );
      const release = requireRelease(snapshot.document, id);
      if (plan.isDryRun) return { status: 200, json: { ...describeRelease(release), expiry } };
      const json = { ...(await inspected(services, release)), expiry };
      if (isPromoted) {
        await awaitServiceSettingsApplied(
          services,
          snapshot.storedDeployment(id)?.services ?? [],
          before,
        );
        await awaitObjectExpiryApplied(services, before);
      }
      return { status: 200, json };
    },
  });
}

export const releaseRoutes = [
  listReleases,
  getRelease,
  changeRelease,
  ending("promoted", {
    verb: "promote",
    id: "promote_release",
    text: "Send all new calls to the new deployment, and end its release",
  }),
  ending("rolled-back", {
    verb: "roll-back",
    id: "roll_back_release",
    text: "Send no more calls to the new deployment, and end its release",
  }),
];
