/** Builds the grant of a signed link from the request of a handler or an operator. */

import { assert } from "#base/assert";
import { reformatJson, splitJsonObject } from "#base/json-text";
import { shortenToBytes } from "#base/shorten-to-bytes";
import { utf8Length } from "#base/utf8";
import { shortHexHashOf } from "#core/model/flow/call-template";
import {
  findScopeNameProblem,
  formatAwakeableId,
  LINKS_SERVICE,
  type LinkedWait,
  parseAwakeableId,
  parseInvocationId,
  partitionKeyOf,
  scopePartitionKey,
} from "#core/model/index";
import { isKeyOfTenant, isTenantOfKeys, scopeOfTenant } from "#core/model/security/tenant";
import type { CallingHandler, ScopeRule } from "#core/model/services/calling-handler";
import { formatAllows } from "#core/records/formats";
import type { CallRequest } from "#core/service-protocol/index";
import { invocationIdOfLookupKey } from "#runtime/calls/call-subject";
import {
  isConfined,
  ownScopeOf,
  SCOPE_CONFINED_MESSAGE,
  violatesScopeConfinement,
} from "#runtime/calls/inherited-scope";
import { describeOtherKey } from "#runtime/calls/tenant-calls";
import {
  DEFAULT_LINK_VALUES,
  type LinkAction,
  type LinkGrant,
  type LinkTarget,
} from "#security/signing/grant";
import { type ParameterMembers, parseJsonParameter, parseTokenLifetimeMs } from "./parameters.ts";

export interface LinkGrantContext {
  readonly nowMs: number;
  isWorkflow(name: string): boolean;
}

export interface LinkCallContext extends LinkGrantContext {
  readonly caller?: CallingHandler | undefined;
  readonly scopeRuleOf?: ((workflow: string) => ScopeRule | undefined) | undefined;
  readonly isShared?: ((workflow: string) => boolean) | undefined;
}

/** The default and the maximum for a link's limit on the size of a POST body. */
const BODY_BYTES = { usual: 64 * 1024, max: 1024 * 1024 } as const;
/**
 * The most bytes for each text in a signed link. The link contains these texts, and must stay short
 * enough for an email. A longer title or label is shortened. A label may be as long as a value, so
 * two choices of an approval, which are both, never get the same button.
 */
const TEXT_BYTES_MAX = { value: 512, reason: 512, title: 200, button: 512 } as const;
const GRANT_BYTES_MAX = 2_000;
/** The bound of a handler's request, which leaves room for a title that a model has written. */
const REQUEST_BYTES_MAX = 1024 * 1024;

const OF_WORKFLOW = { workflow: "Order", key: "7", scope: "acme" };
const OF_COMPLETION = {
  awakeable: "sign_1…",
  ...OF_WORKFLOW,
  promise: "approval",
  from_body: true,
  max_bytes: 1000,
  title: "Ship order 7?",
  button: "OK",
  expires_in: "7d",
};
/**
 * An example of the JSON parameter for each action of a signed link. A request may use only the
 * members that its example has.
 */
const EXAMPLES: Readonly<Record<LinkAction, ParameterMembers>> = {
  resolve: { ...OF_COMPLETION, value: "approved" },
  reject: { ...OF_COMPLETION, reason: "declined" },
  result: { invocation: "inv_1…", ...OF_WORKFLOW, expires_in: "7d" },
};

/**
 * Parses a call to `stet.links`. Returns the grant, or a problem as a string that quotes no value.
 */
export function parseLinkCall(
  request: CallRequest,
  isSend: boolean,
  context: LinkCallContext,
): LinkGrant | string {
  const { handler: action, parameter, key } = request;
  if (action !== "resolve" && action !== "reject" && action !== "result") {
    return `${LINKS_SERVICE} has only the handlers resolve, reject and result`;
  }
  const wrong = (problem: string) => `${LINKS_SERVICE}/${action}: ${problem}`;
  if (isSend) return wrong("call it and wait; a send gets no answer");
  if (key !== "") return wrong("it is a service, so call it without a key");
  const read = parseJsonParameter(parameter, EXAMPLES[action], REQUEST_BYTES_MAX);
  if (typeof read === "string") return wrong(read);
  const { caller } = context;
  if (violatesScopeConfinement(caller, request.scope || undefined, read["scope"])) {
    return wrong(SCOPE_CONFINED_MESSAGE);
  }
  const { workflow } = read;
  const isNamed = Boolean(request.scope) || read["scope"] !== undefined;
  const isImplied = !isNamed && typeof workflow === "string";
  const rule = isImplied ? context.scopeRuleOf?.(workflow) : undefined;
  // A call of a shared workflow runs without a scope, so its link has none either.
  const isOwn = isConfined(caller) && !(isImplied && context.isShared?.(workflow));
  const scope = isOwn || rule?.inherits ? ownScopeOf(caller) : request.scope;
  if (rule?.isRequired && !scope) return wrong('the workflow requires a scope, so give "scope"');
  const isScoped = Boolean(scope) && workflow !== undefined;
  if (isScoped && (read["scope"] ?? scope) !== scope) {
    return wrong('"scope" names another scope than the call has');
  }
  // Take `value` from the raw text, since parsing would round long numbers.
  const written = splitJsonObject(Buffer.from(parameter).toString());
  const value = written.findLast(([name]) => name === "value")?.[1];
  const grant = parseLinkGrant(action, { ...read, ...(isScoped && { scope }), value }, context);
  if (typeof grant === "string") return wrong(grant);
  if (!isConfined(caller)) return grant;
  const { target } = grant;
  const tenant = caller?.tenant;
  if ("workflow" in target) {
    const isReached = isKeyOfTenant(tenant, target.key) || context.isShared?.(target.workflow);
    return isReached ? grant : wrong(describeOtherKey(target.workflow));
  }
  if (isTenantOfKeys(tenant)) return { ...grant, within: digestOfKeys(tenant) };
  // The id of a tenant's call without a scope does not show its tenant, so only the ingress checks.
  if (!caller?.scopeRule?.isConfined) return { ...grant, within: scope ?? "" };
  return (
    confineById(grant, scope) ?? wrong(`the id is of another scope, and ${SCOPE_CONFINED_MESSAGE}`)
  );
}

/** Whether a link may reach an invocation with this scope, which a call of `tenant` has started. */
export function isWithinGrant(
  { within }: LinkGrant,
  { scope, tenant }: { readonly scope: string | undefined; readonly tenant?: string | undefined },
): boolean {
  if (within === undefined || within === (scope ?? scopeOfTenant(tenant) ?? "")) return true;
  return isTenantOfKeys(tenant) && within === digestOfKeys(tenant);
}

/** A link has to stay short, and must not tell its holder the user's name. No scope has a `#`. */
function digestOfKeys(tenant: string): string {
  return `#${shortHexHashOf(tenant)}`;
}

/**
 * Confines a link that names its target by id to the caller's scope. Returns undefined if the id is
 * of another scope.
 *
 * An id contains the partition key of its scope, so most wrong ids are refused here. A matching key
 * is no proof, though: an object without a scope has the same partition key if its key equals the
 * scope's name. The invocation may not exist yet, so the ingress compares the scopes each time the
 * link is used.
 */
function confineById(grant: LinkGrant, scope: string | undefined): LinkGrant | undefined {
  const { invocationId } = subjectOfLink(grant.target);
  const isForeign =
    scope !== undefined && partitionKeyOf(invocationId) !== scopePartitionKey(scope);
  return isForeign ? undefined : { ...grant, within: scope ?? "" };
}

/**
 * Builds the grant (the permission) of a signed link, or returns a string that says what is wrong.
 *
 * @param members the request's members, with `value` as JSON text. Undefined members count as
 *   missing.
 */
export function parseLinkGrant(
  action: LinkAction,
  members: ParameterMembers,
  { nowMs, isWorkflow }: LinkGrantContext,
): LinkGrant | string {
  const stray = Object.keys(members).find(
    (name) => members[name] !== undefined && !Object.hasOwn(EXAMPLES[action], name),
  );
  if (stray !== undefined) return `a link of the action ${action} takes no "${stray}"`;
  const target = readTarget(action, members);
  if (typeof target === "string") return target;
  if ("workflow" in target && !isWorkflow(target.workflow)) {
    return '"workflow" must name a workflow that is registered';
  }
  const lastsMs = parseTokenLifetimeMs(members["expires_in"]);
  if (typeof lastsMs === "string") return lastsMs;
  const content = action === "result" ? {} : readContent(action, members);
  if (typeof content === "string") return content;
  const times = { madeAtMs: nowMs, expiresAtMs: nowMs + lastsMs };
  const grant = { kind: "link", action, target, ...content, ...times } as const;
  if (utf8Length(JSON.stringify(grant)) <= GRANT_BYTES_MAX) return grant;
  return `the names and texts of a link can have at most ${GRANT_BYTES_MAX} bytes together`;
}

function readTarget(action: LinkAction, members: ParameterMembers): LinkTarget | string {
  const { awakeable, invocation, workflow, key, scope, promise } = members;
  const problem =
    action === "result"
      ? 'give either "invocation", or "workflow" and "key", as texts'
      : 'give either "awakeable", or "workflow", "key" and "promise", as texts';
  if ((awakeable ?? invocation) !== undefined) {
    if ((workflow ?? key ?? scope ?? promise) !== undefined) return problem;
    if (typeof invocation === "string") {
      return parseInvocationId(invocation).ok
        ? { invocation }
        : '"invocation" is no id like inv_1…';
    }
    if (typeof awakeable !== "string") return problem;
    const id = parseAwakeableId(awakeable);
    const isId = id.ok && id.value.kind !== "legacy" && id.value.index >= AWAKEABLE_INDEX_MIN;
    return isId ? { awakeable } : '"awakeable" is no id like sign_1…';
  }
  if (typeof workflow !== "string" || typeof key !== "string") return problem;
  if (scope !== undefined && typeof scope !== "string") return '"scope" must be a text';
  const ofScope = scope === undefined ? undefined : findScopeNameProblem(scope);
  if (ofScope !== undefined) return `"scope" is wrong: ${ofScope}`;
  if (action === "result") return { workflow, key, scope };
  return typeof promise === "string" && promise !== ""
    ? { workflow, key, scope, promise }
    : problem;
}

/**
 * The lowest signal index of an awakeable. Lower indexes are reserved for the protocol, for example
 * for cancellation.
 */
const AWAKEABLE_INDEX_MIN = 17;

type Content = Pick<LinkGrant, "fixed" | "body" | "bytesMax" | "title" | "button">;

function readContent(action: LinkAction, members: ParameterMembers): Content | string {
  const texts: Partial<Record<keyof typeof TEXT_BYTES_MAX, string>> = {};
  for (const name of ["value", "reason", "title", "button"] as const) {
    const given = members[name];
    if (given === undefined) continue;
    if (typeof given !== "string" || given === "") return `"${name}" must be a text`;
    const text = name === "value" ? reformatJson(given) : given;
    const isAnswer = name === "value" || name === "reason";
    if (isAnswer && utf8Length(text) > TEXT_BYTES_MAX[name]) {
      return `"${name}" can have at most ${TEXT_BYTES_MAX[name]} bytes, since the link contains it`;
    }
    texts[name] = shortenToBytes(text, TEXT_BYTES_MAX[name]);
  }
  const { value = DEFAULT_LINK_VALUES.resolve, reason, title, button } = texts;
  const { from_body: fromBody = false, max_bytes: bytesMax } = members;
  if (fromBody === false) {
    if (bytesMax !== undefined) return '"max_bytes" needs "from_body"';
    return {
      fixed: action === "resolve" ? value : (reason ?? DEFAULT_LINK_VALUES.reject),
      title,
      button,
    };
  }
  if (fromBody !== true && fromBody !== "bytes") return '"from_body" must be true or "bytes"';
  if (value !== DEFAULT_LINK_VALUES.resolve || (reason ?? title ?? button) !== undefined) {
    return 'a link with "from_body" has no "value", "reason", "title" or "button"';
  }
  const bound = bytesMax ?? BODY_BYTES.usual;
  if (
    typeof bound !== "number" ||
    !Number.isInteger(bound) ||
    bound < 1 ||
    bound > BODY_BYTES.max
  ) {
    return `"max_bytes" must be a whole number from 1 to ${BODY_BYTES.max}`;
  }
  return { body: fromBody === true && action === "resolve" ? "json" : "bytes", bytesMax: bound };
}

/** Converts the target of a link to the form that the partition uses. */
export function subjectOfLink(target: LinkTarget): LinkedWait {
  if ("invocationId" in target) {
    const { invocationId, signal, promise } = target;
    return { invocationId, signal, promise };
  }
  if ("workflow" in target) {
    const { workflow, key, scope, promise } = target;
    const invocationId = invocationIdOfLookupKey({ kind: "workflow", workflow, key, scope });
    return { invocationId, signal: undefined, promise };
  }
  const id = "awakeable" in target ? parseAwakeableId(target.awakeable) : undefined;
  if (id?.ok) {
    return { invocationId: id.value.invocationId, signal: id.value.index, promise: undefined };
  }
  const parsed = parseInvocationId("invocation" in target ? target.invocation : "");
  assert(parsed.ok, "a link is signed only with a valid id");
  return { invocationId: parsed.value, signal: undefined, promise: undefined };
}

/** Returns the tag in the id of a link's awakeable, if it has one. */
export function rerunTagOfLink(target: LinkTarget): number | undefined {
  const id = "awakeable" in target ? parseAwakeableId(target.awakeable) : undefined;
  return id?.ok ? id.value.rerunTag : undefined;
}

/**
 * Converts a link's grant to the form that gives a shorter URL. Returns it unchanged until all
 * nodes can read that form, and for the awakeable of a rerun, whose tag that form cannot hold.
 */
export function toShortLinkGrant(grant: LinkGrant, format: number): LinkGrant {
  if (!formatAllows(format, "short-links")) return grant;
  if (rerunTagOfLink(grant.target) !== undefined) return grant;
  const isWorkflow = "workflow" in grant.target || undefined;
  return { ...grant, target: { ...subjectOfLink(grant.target), isWorkflow } };
}

/** Returns the name of a link's target for the audit log. */
export function linkTargetName(target: LinkTarget): string {
  if ("invocationId" in target) {
    const { invocationId: id, signal, promise } = target;
    if (signal !== undefined) return formatAwakeableId(id, signal);
    return promise === undefined ? id : `${id}/${promise}`;
  }
  if (!("workflow" in target)) return "awakeable" in target ? target.awakeable : target.invocation;
  const { workflow, key, scope, promise } = target;
  const parts = [scope && `@${scope}`, workflow, key, promise];
  return parts.filter((part) => part !== undefined).join("/");
}

/**
 * Builds the response to a request for a signed link: its path and expiry time. The path ends in
 * the action's name, so that email programs do not cut off the token's last characters.
 */
export function toLinkReply({ action, expiresAtMs }: LinkGrant, token: string) {
  const path = `/${LINKS_SERVICE}/${token}/${action}`;
  return { path, expires_at: new Date(expiresAtMs).toISOString() };
}
