/**
 * The route `/stet.links/{token}/{action}`. The signed token is the only credential. Only a POST
 * changes anything.
 */
import { assert } from "#base/assert";
import type { Operation } from "#base/operation";
import { ServerError } from "#core/errors/index";
import {
  failureOf,
  type InvocationResult,
  LINKS_SERVICE,
  type LinkedWait,
} from "#core/model/index";
import type { IngressResponse } from "#platform/listener/server-exchange";
import { digestOfResult, type LinkStatus } from "#runtime/partition/inspection/link-query";
import {
  isWithinGrant,
  linkTargetName,
  rerunTagOfLink,
  subjectOfLink,
} from "#runtime/streams/link-grants";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError, methodNotAllowed, notFound } from "#runtime/submit/ingress-error";
import { rethrowAsIngressError } from "#runtime/submit/routing-failure";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import type { LinkGrant } from "#security/signing/grant";
import { auditOutcomeOf } from "../admit-request.ts";
import { resultFormatOf } from "../http/attach.ts";
import type {
  RouteEnvironment,
  RouteResponseOrPromise,
  SignedLinkServices,
} from "../http/environment.ts";
import type { IngressRequest } from "../http/ingress-request.ts";
import {
  completedLinkResponse,
  linkRefusalResponse,
  linkResultResponse,
  pendingLinkResponse,
} from "./link-answers.ts";
import { readLinkBody } from "./link-body.ts";

/** The code of the failure that the handler sees, as for any awakeable that is rejected. */
const REJECTED_CODE = 500;
/** The allowed clock skew between the node that created a link and the partition's leader. */
const SKEW_MS = 60_000;
/** The audit log identity for requests made with a signed link. No API token can have this name. */
const HOLDER = { name: "a signed link", proof: "token", roles: [] } as const;

/** One request for a link whose token has been verified. */
interface VerifiedLinkRequest {
  readonly request: IngressRequest;
  readonly environment: RouteEnvironment;
  readonly links: SignedLinkServices;
  readonly grant: LinkGrant;
  readonly subject: LinkedWait;
  readonly wantsPage: boolean;
}

/** The path prefix of signed links. A request with this prefix reaches no other route. */
export const LINKS_PATH = `/${LINKS_SERVICE}/`;

export function isLinkRequest({ segments }: IngressRequest): boolean {
  return segments[0] === LINKS_SERVICE;
}

/**
 * Handles a request for a signed link. It needs no caller's token, so a public port can serve it.
 */
export function answerLink(
  request: IngressRequest,
  environment: RouteEnvironment,
): RouteResponseOrPromise {
  const { headers, method } = request.exchange;
  const wantsPage = findHeader(headers, "accept")?.includes("text/html") === true;
  return useLink(request, environment, wantsPage).catch((error: unknown) => {
    if (!(error instanceof IngressError)) throw error;
    return linkRefusalResponse(error, { wantsPage, isPost: method === "POST" });
  });
}

async function useLink(
  request: IngressRequest,
  environment: RouteEnvironment,
  wantsPage: boolean,
): Promise<IngressResponse> {
  const { links, audit } = environment;
  if (links === undefined) throw notFound();
  const { method, connection } = request.exchange;
  const grant = await requireGrant(request, links);
  const isResult = grant.action === "result";
  if (method !== "GET" && method !== "HEAD" && (method !== "POST" || isResult)) {
    throw methodNotAllowed(isResult ? "GET, HEAD" : "GET, HEAD, POST");
  }
  const subject = subjectOfLink(grant.target);
  const use = { request, environment, links, grant, subject, wantsPage };
  const operation = operationOf(use);
  request.operation = operation;
  const work = () =>
    isResult ? readResult(use) : method === "POST" ? complete(use) : showLink(use);
  if (audit === undefined) return await work();
  const linkStatus = { target: await nameOfTarget(use), details: { link: grant.action } };
  const event = { operation, identity: HOLDER, address: connection.remoteAddress, ...linkStatus };
  return await audit.record(event, work, auditOutcomeOf);
}

function operationOf({ request, grant, subject }: VerifiedLinkRequest): Operation {
  if (grant.action === "result") return INGRESS_OPERATIONS.output;
  if (request.exchange.method !== "POST") return INGRESS_OPERATIONS.status;
  const { complete_awakeable, complete_promise } = INGRESS_OPERATIONS;
  return subject.promise === undefined ? complete_awakeable : complete_promise;
}

async function requireGrant(
  request: IngressRequest,
  links: SignedLinkServices,
): Promise<LinkGrant> {
  const [, token = "", action, more] = request.segments;
  try {
    const grant = await links.keys.verify(token);
    if (grant.kind === "link" && grant.action === action && more === undefined) return grant;
    throw new ServerError("SIGNED_TOKEN_INVALID", "The token is not the one of this link");
  } catch (error) {
    if (!(error instanceof ServerError)) throw error;
    const { code, message } = error;
    if (code !== "SIGNED_TOKEN_INVALID") throw new IngressError(code, message);
    const { connection } = request.exchange;
    const credentials = { headers: {}, connection, target: `/${LINKS_SERVICE}` };
    const operation = INGRESS_OPERATIONS.status;
    links.audit.refuse({ operation, credentials, identity: undefined, code });
    throw new IngressError(code, message, ["www-authenticate", "Bearer"]);
  }
}

/**
 * Returns the name of a signed link's target for the audit log. A link may hold only its workflow's
 * invocation id, in which case the partition supplies the workflow's name and key.
 */
async function nameOfTarget({
  links,
  grant: { target },
  subject,
}: VerifiedLinkRequest): Promise<string> {
  if (!("invocationId" in target && target.isWorkflow)) return linkTargetName(target);
  // Ignore a failed lookup, which only names the link for the audit log. Handling the request hits
  // the same failure, and reports it.
  const found = await links.inspect(subject).catch(() => undefined);
  if (found?.service === undefined || found.key === undefined) return linkTargetName(target);
  const { service: workflow, key, scope } = found;
  return linkTargetName({ workflow, key, scope, promise: target.promise });
}

/**
 * Fetches the status of a signed link from its partition.
 * @throws IngressError unless the invocation of the link exists, and can be read
 */
async function inspect(
  { environment, links, grant, subject }: VerifiedLinkRequest,
  digest?: string,
): Promise<LinkStatus> {
  const linkStatus = await links
    .inspect({ ...subject, rerunTag: rerunTagOfLink(grant.target), digest })
    .catch((error: unknown) => rethrowAsIngressError(error, "read"));
  const { state, createdAtMs = 0, scope } = linkStatus;
  if (!isWithinGrant(grant, linkStatus)) throw unknown();
  const lost = scope === undefined ? undefined : environment.problemOfScope?.(scope);
  if (lost !== undefined) throw new IngressError(lost.code, lost.message);
  // Refuse an invocation that was created after the link. A later invocation can reuse the id, if
  // it has the same workflow key or idempotency key. A rerun can follow its old run within
  // seconds, so a link to its promise gets no allowance. An awakeable's id names its run.
  const skewMs = linkStatus.isRerun && subject.promise !== undefined ? 0 : SKEW_MS;
  if (state === "unknown" || createdAtMs > grant.madeAtMs + skewMs) throw unknown();
  return linkStatus;
}

/**
 * What the handler awaits at present does not matter: it may wait for the link later, and then
 * finds the answer in its journal.
 */
function requireOpen({ state, cancelledAtMs = 0 }: LinkStatus, { madeAtMs }: LinkGrant): void {
  if (state === "answered") throw answered();
  if (state === "ended") throw ended();
  if (cancelledAtMs <= madeAtMs) return;
  const text = "The invocation was cancelled after this link was made, so the link takes no answer";
  throw new IngressError("PROMISE_NOT_AWAITED", text);
}

async function showLink(use: VerifiedLinkRequest): Promise<IngressResponse> {
  requireOpen(await inspect(use), use.grant);
  return pendingLinkResponse(use.grant, use.wantsPage);
}

async function complete(use: VerifiedLinkRequest): Promise<IngressResponse> {
  const { request, grant } = use;
  const { fixed } = grant;
  const content =
    fixed === undefined ? await readLinkBody(request.exchange, grant) : Buffer.from(fixed);
  const result = resultOf(grant, content);
  const digest = digestOfResult(result);
  const linkStatus = await inspect(use, digest);
  if (linkStatus.isRepeat) return completedLinkResponse(grant, use.wantsPage);
  requireOpen(linkStatus, grant);
  // The link may have expired during a slow body or an election, and its handler timed out.
  await requireGrant(request, use.links);
  const reply = await submit(use, linkStatus, result);
  // If two requests race to complete the link, the partition accepts the first. The second also
  // succeeds if it carries the same result.
  if (reply.kind === "done" || (await inspect(use, digest)).isRepeat) {
    return completedLinkResponse(grant, use.wantsPage);
  }
  throw reply.kind === "already-completed" ? answered() : ended();
}

function submit(
  { environment, grant, subject }: VerifiedLinkRequest,
  linkStatus: LinkStatus,
  result: InvocationResult,
) {
  const { invocationId, signal = 0, promise } = subject;
  const common = { invocationId, result, ifOpen: true };
  const command =
    promise === undefined
      ? ({
          kind: "append-signal",
          ...common,
          signal,
          rerunTag: rerunTagOfLink(grant.target),
        } as const)
      : ({
          kind: "complete-promise",
          ...common,
          instance: workflowOf(grant, linkStatus),
          promise,
        } as const);
  return environment.partitions
    .request(invocationId, command)
    .catch((error: unknown) => rethrowAsIngressError(error, "read"));
}

function workflowOf({ target }: LinkGrant, { service, key, scope }: LinkStatus) {
  if ("workflow" in target)
    return { service: target.workflow, key: target.key, scope: target.scope };
  assert(service !== undefined && key !== undefined, "with short links, leaders name the workflow");
  return { service, key, scope };
}

function resultOf({ action }: LinkGrant, content: Uint8Array): InvocationResult {
  if (action === "resolve") return { kind: "success", value: content };
  return { kind: "failure", failure: failureOf(REJECTED_CODE, Buffer.from(content).toString()) };
}

async function readResult(use: VerifiedLinkRequest): Promise<IngressResponse> {
  const { partitions, handlers } = use.environment;
  const { invocationId } = use.subject;
  await inspect(use);
  const reply = await partitions
    .request(invocationId, { kind: "get-invocation-output", invocationId })
    .catch((error: unknown) => rethrowAsIngressError(error, "read"));
  if (reply.kind === "not-completed") {
    throw new IngressError("INVOCATION_NOT_READY", "The invocation has not ended yet");
  }
  if (reply.kind !== "result") throw unknown();
  return linkResultResponse(
    reply.result,
    resultFormatOf(reply.target, handlers).contentType,
    use.wantsPage,
  );
}

function answered(): IngressError {
  const text = "The awakeable or promise of this link has a result already, which stays";
  return new IngressError("PROMISE_ALREADY_COMPLETED", text);
}

function ended(): IngressError {
  return new IngressError("INVOCATION_ALREADY_COMPLETED", "The invocation of this link has ended");
}

function unknown(): IngressError {
  const text = "The invocation of this link has ended and is no longer kept, or has not begun";
  return new IngressError("INVOCATION_NOT_FOUND", text);
}
