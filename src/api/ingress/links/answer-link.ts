/** `/stet.links/{token}/{action}`. The token is the only proof. Only a POST changes anything. */
import { isUtf8 } from "node:buffer";
import { isJson } from "#base/json-text";
import type { Operation } from "#base/operation";
import { ServerError } from "#core/errors/index";
import { failureOf, type InvocationResult, LINKS_SERVICE } from "#core/model/index";
import type { IngressResponse } from "#platform/listener/server-exchange";
import type { LinkSubject } from "#runtime/partition/inspection/link-question";
import { nameOfLink, subjectOfLink } from "#runtime/streams/link-grants";
import { findHeader } from "#runtime/submit/header-fields";
import { IngressError, methodNotAllowed, notFound } from "#runtime/submit/ingress-error";
import { refuseRoutingFailure } from "#runtime/submit/routing-failure";
import { INGRESS_OPERATIONS } from "#security/permissions/ingress-operations";
import type { LinkGrant } from "#security/signing/grant";
import { describeEnd } from "../admit-request.ts";
import { formatOf } from "../http/attach.ts";
import type { LinkServices, RouteAnswer, RouteEnvironment } from "../http/environment.ts";
import { type IngressRequest, readBoundedBody } from "../http/ingress-request.ts";
import { doneAnswer, openAnswer, refusalAnswer, resultAnswer } from "./link-answers.ts";

/** The code of the failure that the handler sees, as for any awakeable that is rejected. */
const REJECTED_CODE = 500;
/** The clocks of the node that has made a link and of the partition's leader may differ so much. */
const SKEW_MS = 60_000;
/** No token of a caller can have this name. */
const HOLDER = { name: "a signed link", proof: "token", roles: [] } as const;

interface Use {
  readonly request: IngressRequest;
  readonly environment: RouteEnvironment;
  readonly links: LinkServices;
  readonly grant: LinkGrant;
  readonly subject: LinkSubject;
  readonly wantsPage: boolean;
}

/** Every target that begins with this is a request for a link, and reaches no other route. */
export const LINKS_PATH = `/${LINKS_SERVICE}/`;

export function isLinkRequest({ segments }: IngressRequest): boolean {
  return segments[0] === LINKS_SERVICE;
}

/** The route of signed links. It asks for no token of a caller, so a public port can serve it. */
export function answerLink(request: IngressRequest, environment: RouteEnvironment): RouteAnswer {
  const { headers, method } = request.exchange;
  const wantsPage = findHeader(headers, "accept")?.includes("text/html") === true;
  return useLink(request, environment, wantsPage).catch((error: unknown) => {
    if (!(error instanceof IngressError)) throw error;
    return refusalAnswer(error, { wantsPage, isPost: method === "POST" });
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
  const work = () => (isResult ? readResult(use) : method === "POST" ? complete(use) : look(use));
  if (audit === undefined) return await work();
  const facts = { target: nameOfLink(grant.target), details: { link: grant.action } };
  const event = { operation, identity: HOLDER, address: connection.remoteAddress, ...facts };
  return await audit.record(event, work, describeEnd);
}

function operationOf({ request, grant, subject }: Use): Operation {
  if (grant.action === "result") return INGRESS_OPERATIONS.output;
  if (request.exchange.method !== "POST") return INGRESS_OPERATIONS.status;
  const { complete_awakeable, complete_promise } = INGRESS_OPERATIONS;
  return subject.promise === undefined ? complete_awakeable : complete_promise;
}

async function requireGrant(request: IngressRequest, links: LinkServices): Promise<LinkGrant> {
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

/** A later invocation can have the same id, if it has the same workflow key or idempotency key. */
async function readState({ environment, links, grant, subject }: Use) {
  const {
    state,
    createdAtMs = 0,
    scope,
  } = await links.inspect(subject).catch((error: unknown) => refuseRoutingFailure(error, "read"));
  if (grant.within !== undefined && grant.within !== (scope ?? "")) return "unknown";
  const lost = scope === undefined ? undefined : environment.problemOfScope?.(scope);
  if (lost !== undefined) throw new IngressError(lost.code, lost.message);
  return createdAtMs > grant.madeAtMs + SKEW_MS ? "unknown" : state;
}

async function requireOpen(use: Use): Promise<void> {
  const state = await readState(use);
  if (state === "answered") throw answered();
  if (state === "ended") throw ended();
  if (state === "unknown") throw unknown();
}

async function look(use: Use): Promise<IngressResponse> {
  await requireOpen(use);
  return openAnswer(use.grant, use.wantsPage);
}

async function complete(use: Use): Promise<IngressResponse> {
  const { environment, grant, subject } = use;
  const result = resultOf(grant, await readContent(use));
  await requireOpen(use);
  const { invocationId, signal = 0, promise = "" } = subject;
  const { target } = grant;
  // Of two uses at the same time, the partition takes the first and refuses the other.
  const common = { invocationId, result, ifOpen: true };
  const instance = "workflow" in target && {
    service: target.workflow,
    key: target.key,
    scope: target.scope,
  };
  const reply = await environment.partitions
    .request(
      invocationId,
      instance
        ? { kind: "complete-promise", ...common, instance, promise }
        : { kind: "append-signal", ...common, signal },
    )
    .catch((error: unknown) => refuseRoutingFailure(error, "read"));
  if (reply.kind === "done") return doneAnswer(grant, use.wantsPage);
  throw reply.kind === "already-completed" ? answered() : ended();
}

async function readContent({ request, grant }: Use): Promise<Uint8Array> {
  const { fixed, body, bytesMax = 0 } = grant;
  if (fixed !== undefined) return Buffer.from(fixed);
  const problem = `This link takes at most ${bytesMax} bytes`;
  const content = await readBoundedBody(request.exchange, bytesMax, problem);
  // A handler that cannot parse the value would fail in every attempt.
  if (body === "json" && !(isUtf8(content) && isJson(Buffer.from(content).toString()))) {
    throw new IngressError("INVALID_ARGUMENT", "This link takes a body of JSON");
  }
  return content;
}

function resultOf({ action }: LinkGrant, content: Uint8Array): InvocationResult {
  if (action === "resolve") return { kind: "success", value: content };
  return { kind: "failure", failure: failureOf(REJECTED_CODE, Buffer.from(content).toString()) };
}

async function readResult(use: Use): Promise<IngressResponse> {
  const { partitions, handlers } = use.environment;
  const { invocationId } = use.subject;
  if ((await readState(use)) === "unknown") throw unknown();
  const reply = await partitions
    .request(invocationId, { kind: "get-invocation-output", invocationId })
    .catch((error: unknown) => refuseRoutingFailure(error, "read"));
  if (reply.kind === "not-completed") {
    throw new IngressError("INVOCATION_NOT_READY", "The invocation has not ended yet");
  }
  if (reply.kind !== "result") throw unknown();
  return resultAnswer(reply.result, formatOf(reply.target, handlers).contentType, use.wantsPage);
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
