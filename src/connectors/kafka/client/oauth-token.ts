/** Tokens for SASL OAUTHBEARER. */
import type { CredentialDependencies } from "#platform/aws/index";
import { type OutboundRules, sendBoundedRequest } from "#platform/outbound/bounded-request";
import {
  enumProperty,
  invalidPropertyError,
  type KafkaProperties,
  oauthSettingOf,
  textProperty,
} from "../properties.ts";
import { mskTokenSource } from "./msk-token.ts";

const TIMEOUT_MS = 8_000;
const ANSWER_BYTES_MAX = 256 * 1024;
const UNSIGNED_LIFETIME_S = 3_600;

interface TokenOutbound extends OutboundRules {
  readonly aws: CredentialDependencies;
  readonly admit: (host: string) => Promise<void>;
}

/**
 * Returns a function that supplies a token for each new connection. A token from an OAuth endpoint
 * is cached for the first half of its lifetime.
 *
 * @throws ServerError `KAFKA_PROPERTIES_INVALID`
 */
export function oauthTokenSource(
  properties: KafkaProperties,
  outbound: TokenOutbound,
): () => Promise<string> {
  if (oauthSettingOf(properties, "provider") === "msk-iam") {
    return mskTokenSource(properties, outbound.aws);
  }
  if (enumProperty(properties, "enable.sasl.oauthbearer.unsecure.jwt") === "true") {
    return async () => unsignedToken(properties);
  }
  const [address = "", id = "", secret = ""] = (
    ["token.endpoint.url", "client.id", "client.secret"] as const
  ).map((part) => {
    const name = `sasl.oauthbearer.${part}` as const;
    const value = textProperty(properties, name);
    if (value === undefined) throw invalidPropertyError(name, "is needed for OAUTHBEARER");
    return value;
  });
  const url = URL.parse(address);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw invalidPropertyError("sasl.oauthbearer.token.endpoint.url", "is not an HTTP address");
  }
  const scope = textProperty(properties, "sasl.oauthbearer.scope");
  const form = new URLSearchParams({ grant_type: "client_credentials", ...(scope && { scope }) });
  let kept = { token: "", untilMs: 0 };
  return async () => {
    if (performance.now() >= kept.untilMs) {
      const { token, lifetimeS } = await requestToken(url, `${id}:${secret}`, form, outbound);
      kept = { token, untilMs: performance.now() + lifetimeS * 500 };
    }
    return kept.token;
  };
}

async function requestToken(
  url: URL,
  auth: string,
  form: URLSearchParams,
  outbound: TokenOutbound,
) {
  await outbound.admit(url.hostname.replace(/^\[|\]$/g, ""));
  const headers = {
    authorization: `Basic ${Buffer.from(auth).toString("base64")}`,
    "content-type": "application/x-www-form-urlencoded",
  };
  const bounds = { timeoutMs: TIMEOUT_MS, answerBytesMax: ANSWER_BYTES_MAX };
  const request = { method: "POST", url, headers, body: form.toString(), ...bounds };
  const { status, body } = await sendBoundedRequest(request, outbound).catch(
    ({ message }: Error) => {
      throw new Error(`${url.origin} gives no token: ${message}`);
    },
  );
  const { access_token: token, expires_in: lifetimeS } = parseAnswer(body.toString());
  if (typeof token === "string") return { token, lifetimeS: Number(lifetimeS) || 0 };
  throw new Error(`${url.origin} answers with status ${status} and no token`);
}

function parseAnswer(text: string): { access_token?: unknown; expires_in?: unknown } {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}

/** Creates an unsigned token for development brokers, which do not check signatures. */
function unsignedToken(properties: KafkaProperties): string {
  const sub = oauthSettingOf(properties, "principal");
  const iat = Math.floor(Date.now() / 1_000);
  const parts = [{ alg: "none" }, { sub, iat, exp: iat + UNSIGNED_LIFETIME_S }];
  const encoded = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"));
  return `${encoded.join(".")}.`;
}
