/** Addresses (`/bucket/key`) and signs requests to S3, and interprets its error responses. */
import { createHash } from "node:crypto";
import {
  type CredentialProvider,
  encodePath,
  encodeQuery,
  signRequest,
  textOfElement,
} from "#platform/aws/index";
import {
  formatFailureReason,
  RETRYABLE_STATUSES,
  replyTextOf,
  type StoreFailure,
  type StoreProtocol,
  type StoreReply,
  type StoreRequest,
} from "./store-client.ts";

export interface S3Access {
  readonly endpoint: URL;
  readonly bucket: string;
  readonly region: string;
  readonly credentials: CredentialProvider;
  /** The configuration section that error messages name. */
  readonly section: string;
}

/** Without this permission, S3 responds the same for a missing object as for a forbidden one. */
export const LIST_PERMISSION = "s3:ListBucket";
/** The header with the hexadecimal SHA-256 of the body. A request with a body must set it. */
export const BODY_HASH_HEADER = "x-amz-content-sha256";

const EMPTY_SHA256 = createHash("sha256").digest("hex");
/** Error codes that are retryable, although their HTTP status may not be. */
const RETRYABLE_CODES: ReadonlySet<string> = new Set(["RequestTimeout", "SlowDown"]);

export function s3Protocol(access: S3Access): StoreProtocol {
  const { endpoint, bucket, region, credentials: provider } = access;
  return async (request, nowMs) => {
    const credentials = await provider.get();
    const { method, key, query = {} } = request;
    const path = encodePath(`/${bucket}${key === "" ? "" : `/${key}`}`);
    const headers = { host: endpoint.host, ...request.headers };
    const bodySha256 = request.headers?.[BODY_HASH_HEADER] ?? EMPTY_SHA256;
    const search = encodeQuery(query);
    return {
      path: search === "" ? path : `${path}?${search}`,
      headers: signRequest(
        { method, path, query, headers, bodySha256 },
        { credentials, service: "s3", region, nowMs: nowMs() },
      ),
      explain(reply) {
        const isStale = s3ErrorCodeOf(reply) === "ExpiredToken";
        if (isStale) provider.forget(credentials);
        return { ...s3FailureOf(reply, adviceFor(request, reply, access.section)), isStale };
      },
    };
  };
}

export function s3ErrorCodeOf(reply: StoreReply): string {
  return textOfElement(replyTextOf(reply), "Code") ?? "";
}

export function s3FailureOf(reply: StoreReply, advice: string | undefined): StoreFailure {
  const code = s3ErrorCodeOf(reply);
  return {
    reason: formatFailureReason(`${reply.status} ${code} ${messageOf(reply)}`, advice),
    isRetryable: RETRYABLE_STATUSES.has(reply.status) || RETRYABLE_CODES.has(code),
    isSkewed: code === "RequestTimeTooSkewed",
  };
}

/**
 * Whether an "access denied" may just mean that the object is missing. In that case S3's message is
 * generic, or names only the permission to list. Other messages, such as about encryption keys, are
 * real denials.
 */
export function isAmbiguousAccessDenied(reply: StoreReply): boolean {
  const message = messageOf(reply);
  const isUnclear = /^(access denied\.?)?$/i.test(message) || message.includes(LIST_PERMISSION);
  return reply.status === 403 && s3ErrorCodeOf(reply) === "AccessDenied" && isUnclear;
}

function messageOf(reply: StoreReply): string {
  return textOfElement(replyTextOf(reply), "Message") ?? "";
}

function adviceFor(request: StoreRequest, reply: StoreReply, section: string): string | undefined {
  const code = s3ErrorCodeOf(reply);
  if (reply.status === 301 || code === "AuthorizationHeaderMalformed") {
    const region = reply.headers["x-amz-bucket-region"];
    return `The bucket is in another region${region === undefined ? "" : `, "${region}"`}`;
  }
  if (code === "NoSuchBucket") return "There is no such bucket: create it";
  const advice = isAmbiguousAccessDenied(reply)
    ? [`This needs the permission ${rightFor(request)}`]
    : [];
  if (request.method === "PUT" && code === "AccessDenied") {
    advice.push(
      `If the bucket's policy demands encryption, set ${section}.aws-server-side-encryption ` +
        `or ${section}.aws-sse-kms-key-id as it says`,
    );
  }
  return advice.join(". ") || undefined;
}

function rightFor({ method, key }: StoreRequest): string {
  if (key === "") return LIST_PERMISSION;
  if (method === "DELETE") return "s3:DeleteObject";
  return method === "PUT" ? "s3:PutObject" : "s3:GetObject";
}
