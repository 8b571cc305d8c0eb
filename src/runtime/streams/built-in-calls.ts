/** Converts calls to `stet.streams` and `stet.links` into requests for the state machine. */
import type { Clock } from "#base/clock";
import { encodeJson } from "#base/json-bytes";
import { type BuiltInRequest, LINKS_SERVICE, type StreamBounds } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { CallRequest } from "#core/service-protocol/index";
import type { BuiltInCallParser } from "#runtime/invoker/index";
import type { SignedGrant } from "#security/signing/grant";
import type { SigningKeys } from "#security/signing/signing-keys";
import { findStreamNameUpgradeProblem } from "./early-names.ts";
import { parseStreamCall } from "./handler-calls.ts";
import {
  type LinkCallContext,
  parseLinkCall,
  subjectOfLink,
  toLinkReply,
  toShortLinkGrant,
} from "./link-grants.ts";

export interface BuiltInCallParserOptions {
  readonly bounds: StreamBounds;
  readonly appendBytesMax: number;
  readonly clock: Clock;
  /** Called when a handler of this service runs in a scope and uses a stream outside that scope. */
  onOutsideScope(service: string): void;
  format(): number;
  /** Returns the URL under which people and pages reach streams and links, if there is one. */
  publicUrl(): string | undefined;
  /**
   * Returns true if a registered workflow has this name. If omitted, a signed link may name any
   * workflow.
   */
  readonly isWorkflow?: (name: string) => boolean;
  readonly scopeRuleOf?: LinkCallContext["scopeRuleOf"];
  readonly isShared?: LinkCallContext["isShared"];
  signingKeys(): Pick<SigningKeys, "sign"> | undefined;
}

export function createBuiltInCallParser(options: BuiltInCallParserOptions): BuiltInCallParser {
  const { bounds, appendBytesMax, clock, scopeRuleOf, isShared, isWorkflow = () => true } = options;
  const urlOf = (path: string): string | undefined => options.publicUrl()?.concat(path);
  const answerLink = (
    request: CallRequest,
    { isSend, caller }: Parameters<BuiltInCallParser>[1],
    sign: (grant: SignedGrant) => string,
  ): BuiltInRequest | string => {
    const context = { nowMs: clock.nowMs(), isWorkflow, scopeRuleOf, isShared, caller };
    const grant = parseLinkCall(request, isSend, context);
    if (typeof grant === "string") return grant;
    const link = toLinkReply(grant, sign(toShortLinkGrant(grant, options.format())));
    const value = encodeJson({ ...link, url: urlOf(link.path) });
    const result = { kind: "success", value } as const;
    const isGuarded = grant.action !== "result" && formatAllows(options.format(), "guarded-links");
    return { kind: "answered", result, ...(isGuarded && { link: subjectOfLink(grant.target) }) };
  };
  return (request, call) => {
    const { isSend, calleeId, caller } = call;
    const { service } = request;
    if (!formatAllows(options.format(), "streams")) {
      return { notYet: `${service} can be used after "stet cluster finish-upgrade"` };
    }
    if (request.limitKey || request.idempotencyKey) {
      return { problem: `${service} takes no limit key and no idempotency key` };
    }
    let lacksKeys = false;
    const sign = (grant: SignedGrant): string => {
      const token = options.signingKeys()?.sign(grant);
      lacksKeys = token === undefined;
      return token ?? "";
    };
    const nowMs = clock.nowMs();
    const context = { bounds, appendBytesMax, nowMs, calleeId, caller, sign, urlOf };
    const read =
      service === LINKS_SERVICE
        ? answerLink(request, call, sign)
        : parseStreamCall(request, isSend, context);
    if (lacksKeys) return { notYet: "the cluster has not made its keys for signed tokens yet" };
    if (typeof read === "string") return { problem: read };
    if (read.kind !== "stream") return read;
    const isImmediate = read.action.kind === "read" && read.action.isImmediate === true;
    if (isImmediate && !formatAllows(options.format(), "waits")) {
      return { notYet: `${service}/read takes "wait" after "stet cluster finish-upgrade"` };
    }
    const problem = findStreamNameUpgradeProblem(read.address, options.format());
    if (problem !== undefined) return { problem };
    if (caller?.target.scope !== undefined && caller.target.scope !== read.address.scope) {
      options.onOutsideScope(caller.target.service);
    }
    return read;
  };
}
