// Which settings of `[worker.snapshots]` the store of the backups takes over.
import { expect, test } from "vitest";
import { loadConfiguration } from "#platform/config/index";
import { storeSettingsOf } from "#platform/object-store/configured-store";

const ENDPOINT = "https://objects.test";
const SNAPSHOTS = `
[worker.snapshots]
aws-endpoint-url = "${ENDPOINT}"
aws-sse-kms-key-id = "a"
`;

test.each([
  ["", [ENDPOINT, undefined, "a"]],
  ['aws-sse-kms-key-id = "b"', [ENDPOINT, undefined, "b"]],
  ['aws-server-side-encryption = "AES256"', [ENDPOINT, "AES256", undefined]],
  ['aws-region = "eu-west-1"', [undefined, undefined, undefined]],
])("with %j in [backup], endpoint, encryption and key are %j", (line, expected) => {
  const readFile = () => `${SNAPSHOTS}[backup]\n${line}`;
  const sources = { environment: {}, hostName: "here", configFile: "stet.toml", readFile };
  const place = { destination: "s3://bucket", isReadOnly: false, section: "backup" } as const;

  const settings = storeSettingsOf(loadConfiguration(sources).configuration, place);

  expect([settings.endpointUrl, settings.encryption, settings.kmsKeyId]).toEqual(expected);
});
