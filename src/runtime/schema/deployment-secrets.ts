/** The secrets of a deployment: its headers, credentials in its address, and its role at AWS. */
import { maskAddress, Secret } from "#base/secret";
import { SCHEMA_DOCUMENT_NAME } from "#platform/documents/document-table";
import type { SecretCodec, SecretKeeper } from "#platform/documents/secret-keeper";
import type { StoredDeployment } from "./schema-document.ts";
import type { ResolvedDeployment } from "./types.ts";

type Address = Pick<ResolvedDeployment, "uri" | "secretUri">;

/** An address as a deployment keeps it. */
export function guardUri(whole: string): Address {
  const uri = maskAddress(whole);
  return { uri, secretUri: uri === whole ? undefined : new Secret(whole) };
}

/** The address for a request. */
export function revealUri({ uri, secretUri }: Address): string {
  return secretUri?.reveal() ?? uri;
}

/** Without encryption, a deployment is stored as every release reads it: with its whole `uri`. */
export function deploymentCodec(keeper: SecretKeeper): SecretCodec<StoredDeployment> {
  const codec = keeper.codecFor(SCHEMA_DOCUMENT_NAME, secretsOf);
  return {
    settle: codec.settle,
    read(stored) {
      const deployment = codec.read(stored);
      const isGuarded = deployment.secretUri !== undefined;
      return isGuarded ? deployment : { ...deployment, ...guardUri(deployment.uri) };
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
