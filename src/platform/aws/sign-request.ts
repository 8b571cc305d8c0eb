/**
 * Signatures of requests to AWS, as "AWS Signature Version 4" describes them.
 *
 * @see https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv-create-signed-request.html
 */
import { createHash, createHmac } from "node:crypto";

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string | undefined;
}

export interface UnsignedRequest {
  readonly method: string;
  /** Encoded path, as it is sent. */
  readonly path: string;
  readonly query: Readonly<Record<string, string>>;
  /** By name in lower case; `host` among them. All of them are signed. */
  readonly headers: Readonly<Record<string, string>>;
  /** SHA-256 of the body in hexadecimal. */
  readonly bodySha256: string;
}

/** What signing takes besides the request. */
export interface SigningFacts {
  readonly credentials: Credentials;
  readonly service: "kafka-cluster" | "lambda" | "s3" | "sts";
  readonly region: string;
  /** Milliseconds since the epoch; services refuse what is 15 minutes off. */
  readonly nowMs: number;
}

const ALGORITHM = "AWS4-HMAC-SHA256";

/** All headers to send: those of the request, and what proves who sends it. */
export function signRequest(request: UnsignedRequest, facts: SigningFacts): Record<string, string> {
  const { credentials, service } = facts;
  const { time, scope } = scopeOf(facts);
  const { sessionToken } = credentials;
  const headers: Record<string, string> = {
    ...request.headers,
    ...(service === "s3" ? { "x-amz-content-sha256": request.bodySha256 } : {}),
    "x-amz-date": time,
    ...(sessionToken === undefined ? {} : { "x-amz-security-token": sessionToken }),
  };
  const { signedHeaders, signature } = sign({ ...request, headers }, facts);
  headers["authorization"] =
    `${ALGORITHM} Credential=${credentials.accessKeyId}/${scope}, ` +
    `SignedHeaders=${signedHeaders}, Signature=${signature}`;
  return headers;
}

/** The query with which anyone may GET the root of a host, for so many seconds. */
export function presignQuery(
  wanted: {
    readonly host: string;
    readonly query: UnsignedRequest["query"];
    readonly seconds: number;
  },
  facts: SigningFacts,
): Record<string, string> {
  const { accessKeyId, sessionToken } = facts.credentials;
  const { time, scope } = scopeOf(facts);
  const query = {
    ...wanted.query,
    "X-Amz-Algorithm": ALGORITHM,
    "X-Amz-Credential": `${accessKeyId}/${scope}`,
    "X-Amz-Date": time,
    "X-Amz-Expires": String(wanted.seconds),
    "X-Amz-SignedHeaders": "host",
    ...(sessionToken === undefined ? {} : { "X-Amz-Security-Token": sessionToken }),
  };
  const headers = { host: wanted.host };
  const request = { method: "GET", path: "/", query, headers, bodySha256: sha256("") };
  return { ...query, "X-Amz-Signature": sign(request, facts).signature };
}

function scopeOf({ service, region, nowMs }: SigningFacts) {
  const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d{3}/g, "");
  return { time, scope: `${time.slice(0, 8)}/${region}/${service}/aws4_request` };
}

function sign(request: UnsignedRequest, facts: SigningFacts) {
  const { headers } = request;
  const { time, scope } = scopeOf(facts);
  const names = Object.keys(headers).sort();
  const signedHeaders = names.join(";");
  const canonical = [
    request.method,
    // All services but S3 sign the path encoded a second time.
    facts.service === "s3" ? request.path : encodePath(request.path),
    encodeQuery(request.query),
    ...names.map((name) => `${name}:${(headers[name] ?? "").trim().replace(/\s+/g, " ")}`),
    "",
    signedHeaders,
    request.bodySha256,
  ].join("\n");
  const text = [ALGORITHM, time, scope, sha256(canonical)].join("\n");
  const key = signingKey(facts.credentials.secretAccessKey, scope);
  return { signedHeaders, signature: createHmac("sha256", key).update(text).digest("hex") };
}

/** A query as it is sent and signed: encoded, in order of the names. */
export function encodeQuery(query: Readonly<Record<string, string>>): string {
  return Object.keys(query)
    .sort()
    .map((name) => `${encodeText(name)}=${encodeText(query[name] ?? "")}`)
    .join("&");
}

/** A path as it is sent and signed: all but letters, digits, `-._~` and slashes encoded. */
export function encodePath(path: string): string {
  return path.split("/").map(encodeText).join("/");
}

function encodeText(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** Derived from the secret by each part of the scope in turn. */
function signingKey(secret: string, scope: string): Buffer {
  const derive = (key: Buffer, part: string) => createHmac("sha256", key).update(part).digest();
  return scope.split("/").reduce(derive, Buffer.from(`AWS4${secret}`));
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
