/**
 * Handles the secrets of a deployment: its headers, credentials in its address, and its AWS role.
 */
import { maskAddress, Secret } from "#base/secret";
import { SCHEMA_DOCUMENT_NAME } from "#platform/documents/document-table";
import type { SecretCodec, SecretEncryptor } from "#platform/documents/secret-encryptor";
import type { StoredDeployment } from "./schema-document.ts";
import type { ResolvedDeployment } from "./types.ts";

type Address = Pick<ResolvedDeployment, "uri" | "secretUri">;

/**
 * Masks the credentials and query of an address. If it has any, the full address is kept as a
 * secret.
 */
export function maskUriSecrets(whole: string): Address {
  const uri = maskAddress(whole);
  return { uri, secretUri: uri === whole ? undefined : new Secret(whole) };
}

/** Returns the full, unmasked address, for sending a request. */
export function revealUri({ uri, secretUri }: Address): string {
  return secretUri?.reveal() ?? uri;
}

/**
 * Returns the codec for stored deployments. Without encryption, it stores the full address in
 * `uri`, a form that every version of Stet can read.
 */
export function deploymentCodec(secrets: SecretEncryptor): SecretCodec<StoredDeployment> {
  const codec = secrets.codecFor(SCHEMA_DOCUMENT_NAME, secretsOf);
  return {
    settle: codec.settle,
    read(stored) {
      const deployment = codec.read(stored);
      const isGuarded = deployment.secretUri !== undefined;
      return isGuarded ? deployment : { ...deployment, ...maskUriSecrets(deployment.uri) };
    },
    write(deployment) {
      const stored = codec.write(deployment) as { readonly secretUri?: unknown };
      const { secretUri, ...rest } = stored;
      return typeof secretUri === "string" ? { ...rest, uri: secretUri } : stored;
    },
  };
}

function secretsOf(
  deployment: StoredDeployment,
  change: (secret: Secret) => Secret,
): StoredDeployment {
  const { secretUri, additionalHeaders, lambda } = deployment;
  return {
    ...deployment,
    additionalHeaders: additionalHeaders.map(([name, value]) => [name, change(value)]),
    ...(secretUri && { secretUri: change(secretUri) }),
    ...(lambda?.assumeRoleArn && {
      lambda: { ...lambda, assumeRoleArn: change(lambda.assumeRoleArn) },
    }),
  };
}
