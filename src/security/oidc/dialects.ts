/** Workarounds for providers that deviate from the standards during sign-in. */
import { type AuthorizationServer, type ClientAuth, ClientSecretPost } from "oauth4webapi";
import type { ProviderSettings } from "./provider-settings.ts";

/** Returns the method by which the cluster sends its client secret to a provider. */
export function chooseClientAuth(
  secret: string,
  server: AuthorizationServer,
  method: ProviderSettings["clientAuthMethod"],
): ClientAuth {
  const isOffered = server.token_endpoint_auth_methods_supported?.includes("client_secret_basic");
  if (method === "post" || (method === undefined && isOffered === false)) {
    return ClientSecretPost(secret);
  }
  // Build the Basic header here, since the OAuth library would also escape dots and dashes, which
  // Google does not decode. Other providers accept both forms.
  return (_server, { client_id: id }, _body, headers) => {
    const pair = `${encodeURIComponent(id)}:${encodeURIComponent(secret)}`;
    headers.set("authorization", `Basic ${btoa(pair)}`);
  };
}

/**
 * Normalizes a device authorization response to RFC 8628. Google uses `verification_url`, and some
 * providers send numbers as strings.
 */
export async function normalizeDeviceResponse(response: Response): Promise<Response> {
  if (response.status !== 200) return response;
  const given = (await response.json()) as Readonly<Record<string, unknown>>;
  return Response.json({
    ...given,
    verification_uri: given["verification_uri"] ?? given["verification_url"],
    verification_uri_complete: given["verification_uri_complete"] || undefined,
    interval: Number(given["interval"]) || undefined,
  });
}
