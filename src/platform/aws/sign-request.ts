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
  /** Headers by lower-case name, including `host`. All of them are signed. */
  readonly headers: Readonly<Record<string, string>>;
  /** SHA-256 of the body in hexadecimal. */
  readonly bodySha256: string;
}

/** The inputs of a signature other than the request. */
export interface SigningContext {
  readonly credentials: Credentials;
  readonly service: "kafka-cluster" | "lambda" | "s3" | "sts";
  readonly region: string;
  /** Milliseconds since the epoch. AWS rejects requests whose time is 15 minutes off. */
  readonly nowMs: number;
}

const ALGORITHM = "AWS4-HMAC-SHA256";

/** Returns all headers to send: those of the request, plus the signature headers. */
export function signRequest(
  request: UnsignedRequest,
  context: SigningContext,
): Record<string, string> {
  const { credentials, service } = context;
  const { time, scope } = scopeOf(context);
  const { sessionToken } = credentials;
  const headers: Record<string, string> = {
    ...request.headers,
    ...(service === "s3" ? { "x-amz-content-sha256": request.bodySha256 } : {}),
    "x-amz-date": time,
    ...(sessionToken === undefined ? {} : { "x-amz-security-token": sessionToken }),
  };
  const { signedHeaders, signature } = sign({ ...request, headers }, context);
  headers["authorization"] =
    `${ALGORITHM} Credential=${credentials.accessKeyId}/${scope}, ` +
    `SignedHeaders=${signedHeaders}, Signature=${signature}`;
  return headers;
}

/**
 * Returns the query parameters of a presigned URL. Anyone who has the URL may send `GET /` to
 * `host` until `seconds` have passed.
 */
export function presignQuery(
  wanted: {
    readonly host: string;
    readonly query: UnsignedRequest["query"];
    readonly seconds: number;
  },
  context: SigningContext,
): Record<string, string> {
  const { accessKeyId, sessionToken } = context.credentials;
  const { time, scope } = scopeOf(context);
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
  return { ...query, "X-Amz-Signature": sign(request, context).signature };
}

function scopeOf({ service, region, nowMs }: SigningContext) {
  const time = new Date(nowMs).toISOString().replace(/[-:]|\.\d{3}/g, "");
  return { time, scope: `${time.slice(0, 8)}/${region}/${service}/aws4_request` };
}

function sign(request: UnsignedRequest, context: SigningContext) {
  const { headers } = request;
  const { time, scope } = scopeOf(context);
  const names = Object.keys(headers).sort();
  const signedHeaders = names.join(";");
  const canonical = [
    request.method,
    // All services but S3 sign the path encoded a second time.
    context.service === "s3" ? request.path : encodePath(request.path),
    encodeQuery(request.query),
    ...names.map((name) => `${name}:${(headers[name] ?? "").trim().replace(/\s+/g, " ")}`),
    "",
    signedHeaders,
    request.bodySha256,
  ].join("\n");
  const text = [ALGORITHM, time, scope, sha256(canonical)].join("\n");
  const key = signingKey(context.credentials.secretAccessKey, scope);
  return { signedHeaders, signature: createHmac("sha256", key).update(text).digest("hex") };
}

/** Encodes a query for sending and signing, sorted by name. */
export function encodeQuery(query: Readonly<Record<string, string>>): string {
  return Object.keys(query)
    .sort()
    .map((name) => `${encodeText(name)}=${encodeText(query[name] ?? "")}`)
    .join("&");
}

/**
 * Encodes a path for sending and signing. Only letters, digits, `-._~` and slashes stay unescaped.
 */
export function encodePath(path: string): string {
  return path.split("/").map(encodeText).join("/");
}

function encodeText(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** Derives the signing key from the secret, with one HMAC for each part of the scope. */
function signingKey(secret: string, scope: string): Buffer {
  const derive = (key: Buffer, part: string) => createHmac("sha256", key).update(part).digest();
  return scope.split("/").reduce(derive, Buffer.from(`AWS4${secret}`));
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
