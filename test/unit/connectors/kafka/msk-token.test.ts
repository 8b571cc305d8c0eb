import { expect, test } from "vitest";
import { mskTokenSource } from "#connectors/kafka/client/msk-token";
import type { CredentialDependencies } from "#platform/aws/index";

const aws = {
  environment: {
    AWS_ACCESS_KEY_ID: "AKIDEXAMPLE",
    AWS_SECRET_ACCESS_KEY: "secret",
    AWS_SESSION_TOKEN: "to/ken+=",
  },
  clock: { nowMs: () => Date.parse("2026-03-01T09:00:00Z"), monotonicMs: () => 0 },
  readFile: () => undefined,
} as unknown as CredentialDependencies;

/** What aws-msk-iam-sasl-signer-js 1.0.3 gives for these keys, but for its own name. */
const SIGNED =
  "https://kafka.eu-west-1.amazonaws.com/?Action=kafka-cluster%3AConnect&User-Agent=stet" +
  "&X-Amz-Algorithm=AWS4-HMAC-SHA256" +
  "&X-Amz-Credential=AKIDEXAMPLE%2F20260301%2Feu-west-1%2Fkafka-cluster%2Faws4_request" +
  "&X-Amz-Date=20260301T090000Z&X-Amz-Expires=900&X-Amz-Security-Token=to%2Fken%2B%3D" +
  "&X-Amz-Signature=b849b64a041b615654d16c5af521af1fd5436f18a592e0578ac68e9480e7932b" +
  "&X-Amz-SignedHeaders=host";

test.each([
  ["broker:9098", "provider=msk-iam,region=eu-west-1"],
  ["b-1.demo.c2.kafka.eu-west-1.amazonaws.com:9098", "provider=msk-iam"],
])("the token for %s with %s is that of Amazon's own signer", async (servers, config) => {
  const properties = {
    "bootstrap.servers": servers,
    "security.protocol": "SASL_SSL",
    "sasl.oauthbearer.config": config,
  };

  const token = await mskTokenSource(properties, aws)();

  expect(token).toBe(Buffer.from(SIGNED).toString("base64url"));
});

test("no token is made for a connection without TLS", () => {
  expect(() => mskTokenSource({ "security.protocol": "SASL_PLAINTEXT" }, aws)).toThrow("SASL_SSL");
});
