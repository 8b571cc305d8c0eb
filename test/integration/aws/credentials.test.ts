// Each source of credentials, against a mock on loopback whose address every test names.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { systemClock } from "#cluster";
import { AWS_REGION, AWS_TOKEN, AwsMock, ROLE_ARN, USER_KEYS } from "#fixtures/aws-mock";
import { findCredentials, readTextFile } from "#platform/aws/index";
import { SILENT_LOGGER } from "../admin/admin-harness.ts";

type Variables = Readonly<Record<string, string>>;

const KEYS = Object.entries(USER_KEYS).map(([name, value]) => `${name.toLowerCase()} = ${value}`);
const INSTANCE = { AWS_EC2_METADATA_DISABLED: "false" };
let aws: AwsMock;
let folder: string;

beforeEach(async () => {
  aws = await AwsMock.start();
  folder = mkdtempSync(join(tmpdir(), "aws-"));
});

afterEach(() => {
  aws.close();
  rmSync(folder, { recursive: true });
});

function file(name: string, contents: string | Buffer): string {
  writeFileSync(join(folder, name), contents);
  return join(folder, name);
}

const config = (...lines: string[]) => ({ AWS_CONFIG_FILE: file("config", lines.join("\n")) });
const container = () => ({
  AWS_CONTAINER_CREDENTIALS_FULL_URI: `${aws.url}/container`,
  AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("container-token", `${AWS_TOKEN}\n`),
});
const webIdentity = (token = AWS_TOKEN) => ({
  AWS_ROLE_ARN: ROLE_ARN,
  AWS_WEB_IDENTITY_TOKEN_FILE: file("web-token", `${token}\n`),
});

/** Who a node with these variables is, or why it is nobody. */
async function identityWith(variables: Variables): Promise<string | undefined> {
  const environment = { HOME: folder, ...aws.endpoints, ...variables };
  const host = { environment, clock: systemClock, logger: SILENT_LOGGER, readFile: readTextFile };
  const found = findCredentials({ profile: undefined, region: AWS_REGION }, host).get();
  return await found.then(({ accessKeyId }) => aws.identityOf(accessKeyId), String);
}

test("the first source that is set up counts", async () => {
  const sources = [INSTANCE, container(), webIdentity(), config("[default]", ...KEYS)];

  const identities = await Promise.all(
    sources.map((_, index) => identityWith(Object.assign({}, ...sources.slice(0, index + 1)))),
  );

  expect(identities).toEqual(["instance", "container", ROLE_ARN, "user"]);
});

test("a chain of profiles assumes each role with the one before", async () => {
  const first = ["[profile first]", "role_arn = first", "source_profile = first", ...KEYS];
  const second = ["[profile second]", "role_arn = second", "source_profile = base"];
  const settings = ["external_id = a b&c", "role_session_name = me", "duration_seconds = 900"];
  const last = ["[default]", "role_arn = last", "source_profile = second", ...settings];
  const variables = config("[profile base]", ...KEYS, ...first, ...second, ...last);

  const identities = [
    await identityWith(variables),
    await identityWith({ ...variables, AWS_PROFILE: "first" }),
  ];

  expect(identities).toEqual(["last", "first"]);
  expect(aws.assumed).toMatchObject([
    { RoleArn: "second", by: "user" },
    { by: "second", ExternalId: "a b&c", RoleSessionName: "me", DurationSeconds: "900" },
    { RoleArn: "first", by: "user" },
  ]);
});

test.each([
  ["credential_source = Ec2InstanceMetadata", "instance"],
  ["credential_source = EcsContainer", "container"],
  ["web_identity_token_file = TOKEN", "web"],
])("a profile with %s assumes its role as %s", async (line, by) => {
  const profile = config("[default]", "role_arn = r", line.replace("TOKEN", file("t", AWS_TOKEN)));

  await identityWith({ ...INSTANCE, ...container(), ...profile });

  expect(aws.assumed).toMatchObject([{ RoleArn: "r", by }]);
});

test("a credential_process is run, and its output stays out of errors", async () => {
  const { AWS_ACCESS_KEY_ID: AccessKeyId, AWS_SECRET_ACCESS_KEY: SecretAccessKey } = USER_KEYS;
  const keys = file("my keys", JSON.stringify({ Version: 1, AccessKeyId, SecretAccessKey }));
  const outcomes = [];

  for (const command of [`/bin/cat "${keys}"`, "echo secret", "echo secret >&2 && exit 3"]) {
    outcomes.push(await identityWith(config("[default]", `credential_process = ${command}`)));
  }

  const start = 'CredentialsError: The credential_process of the profile "default"';
  expect(outcomes).toEqual([
    "user",
    `${start} did not answer with JSON`,
    `${start} failed with exit code 3. Run it as the node's user to see why`,
  ]);
});

test("a file in UTF-16 is read", async () => {
  const text = Buffer.from(`\uFEFF[default]\r\n${KEYS.join("\r\n")}`, "utf16le");

  expect(await identityWith({ AWS_SHARED_CREDENTIALS_FILE: file("keys", text) })).toBe("user");
});

test("a source that fails says why, and the next one is not tried", async () => {
  const wrongToken = { ...container(), AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file("x", "x") };

  const problems = [
    await identityWith({ ...INSTANCE, ...webIdentity("stale") }),
    await identityWith({ ...INSTANCE, ...wrongToken }),
  ];

  expect(problems).toEqual([
    expect.stringContaining(`STS refused the role ${ROLE_ARN}: InvalidIdentityToken`),
    expect.stringContaining("The credentials endpoint of the container answered with 401"),
  ]);
});
