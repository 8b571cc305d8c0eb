/** Creates tokens for Amazon MSK with IAM access control. A token is a presigned URL in base64. */
import {
  type CredentialDependencies,
  encodeQuery,
  findCredentials,
  findRegion,
  presignQuery,
} from "#platform/aws/index";
import {
  enumProperty,
  invalidPropertyError,
  type KafkaProperties,
  oauthSettingOf,
  parseBootstrapBrokers,
} from "../properties.ts";

const LIFETIME_S = 900;

/**
 * Returns a function that creates tokens, signed with the node's own AWS credentials.
 * @throws ServerError `KAFKA_PROPERTIES_INVALID`
 */
export function mskTokenSource(
  properties: KafkaProperties,
  aws: CredentialDependencies,
): () => Promise<string> {
  // Require TLS, because anyone who reads a token can act as this node for 15 minutes.
  if (enumProperty(properties, "security.protocol") !== "sasl_ssl") {
    throw invalidPropertyError("security.protocol", "has to be SASL_SSL for provider=msk-iam");
  }
  const profile = oauthSettingOf(properties, "profile");
  const region =
    oauthSettingOf(properties, "region") ??
    /\.([a-z\d-]+)\.amazonaws\.com/.exec(parseBootstrapBrokers(properties)[0]?.host ?? "")?.[1] ??
    findRegion(profile, aws) ??
    "us-east-1";
  const provider = findCredentials({ profile, region }, aws);
  const host = `kafka.${region}.amazonaws.com`;
  const wanted = { host, query: { Action: "kafka-cluster:Connect" }, seconds: LIFETIME_S };
  return async () => {
    const credentials = await provider.get();
    const signing = {
      credentials,
      service: "kafka-cluster",
      region,
      nowMs: aws.clock.nowMs(),
    } as const;
    const query = encodeQuery({ ...presignQuery(wanted, signing), "User-Agent": "stet" });
    return Buffer.from(`https://${host}/?${query}`).toString("base64url");
  };
}
