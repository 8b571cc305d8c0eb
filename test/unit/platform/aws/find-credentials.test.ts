// Which source counts, and how the files of the AWS tools are read; nothing here sends a request.
import { expect, test } from "vitest";
import { awsEndpointOf, findCredentials, findRegion } from "#platform/aws/index";
import { containerCredentialsUrl, instanceMetadataUrl } from "#platform/aws/machine-roles";
import { FakeClock, SILENT_LOGGER } from "../../../integration/admin/admin-harness.ts";

const CONFIG = `
# Made by hand
[profile default] ; the usual one
region = cn-north-1   # Beijing
aws_access_key_id = id
aws_secret_access_key = a+b/c#d;e
[profile  other]
region = eu-test-1
`;
const KEYS = "aws_access_key_id = id\naws_secret_access_key = secret\n";
const VARIABLES = { AWS_ACCESS_KEY_ID: "of-variables", AWS_SECRET_ACCESS_KEY: "y" };

function hostWith(files: Record<string, string>, variables: Record<string, string> = {}) {
  return {
    environment: { HOME: "/home/me", AWS_EC2_METADATA_DISABLED: "true", ...variables },
    readFile: (path: string) => files[path.replace("/home/me/.aws/", "")],
    clock: new FakeClock(),
    logger: SILENT_LOGGER,
  };
}

function find(host: ReturnType<typeof hostWith>, profile?: string) {
  return findCredentials({ profile, region: "eu-west-1" }, host);
}

test("the default profile may be called so, and lines may end in comments", async () => {
  const host = hostWith({ config: CONFIG });

  expect(await find(host).get()).toEqual({ accessKeyId: "id", secretAccessKey: "a+b/c#d;e" });
  expect(findRegion(undefined, host)).toBe("cn-north-1");
});

test("a profile tells the region also of keys that come from elsewhere", () => {
  const host = hostWith({ config: CONFIG }, { ...VARIABLES, AWS_PROFILE: "other" });

  expect(findRegion(undefined, host)).toBe("eu-test-1");
});

test("variables count more than AWS_PROFILE, and less than a configured profile", async () => {
  const host = hostWith({ credentials: `[a]\n${KEYS}` }, { ...VARIABLES, AWS_PROFILE: "a" });

  const found = [await find(host).get(), await find(host, "a").get()];

  expect(found.map(({ accessKeyId }) => accessKeyId)).toEqual(["of-variables", "id"]);
});

test.each([
  ["a byte order mark and CRLF", `\uFEFF[default]\n${KEYS}`.replaceAll("\n", "\r\n")],
  ["CR alone", `[default]\n${KEYS}`.replaceAll("\n", "\r")],
  ["names in upper case", "[default]\nAWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=secret"],
  ["indentation", `  [ default ]\n${KEYS}`.replaceAll("\n", "\n\t")],
  ["quotes", `[default]\naws_access_key_id = 'id'\naws_secret_access_key = "secret"`],
  ["colons", `[default]\n${KEYS}`.replaceAll(" =", ":")],
  ["settings of one service", `[default]\n${KEYS}s3 =\n  aws_access_key_id = other\n`],
  ["a section in two parts", `[default]\n${KEYS.replace("\n", "\n[b]\n[default]\n")}`],
])("a credentials file is read with %s", async (_, credentials) => {
  const found = await find(hostWith({ credentials })).get();

  expect(found).toEqual({ accessKeyId: "id", secretAccessKey: "secret" });
});

test("a file that a tool has rewritten is read again", async () => {
  const files = { credentials: `[default]\n${KEYS}` };
  const host = hostWith(files);
  const provider = find(host);
  const first = await provider.get();

  files.credentials = files.credentials.replace("= id", "= new");
  host.clock.timeMs += 1_000;
  provider.forget(first);

  expect((await provider.get()).accessKeyId).toBe("new");
});

const ROLE = "[profile a]\nrole_arn = r\n";

test.each([
  ["", '"a" is not in /home/me/.aws/config or /home/me/.aws/credentials'],
  ["[profile a]\nregion = x", "There are no credentials for AWS"],
  ["[profile a]\naws_access_key_id = id", "has no aws_secret_access_key"],
  [ROLE, "needs exactly one of source_profile, credential_source"],
  [`${ROLE}source_profile = b`, '"b" is not in'],
  [`${ROLE}source_profile = b\n[profile b]\nrole_arn = s\nsource_profile = a`, "a → b → a"],
  [`${ROLE}credential_source = Laptop`, "known are Environment, EcsContainer"],
  [`${ROLE}credential_source = Ec2InstanceMetadata`, '"Ec2InstanceMetadata", which has none'],
  [`${ROLE}mfa_serial = m`, "has mfa_serial"],
  ["[profile a]\nsso_session = s", "aws configure export-credentials --profile a"],
])("the profile %j is refused: %s", (config, problem) => {
  expect(() => find(hostWith({ config }), "a")).toThrow(problem);
});

test.each([
  [{}, undefined, undefined],
  [{}, true, "169.254.169.254"],
  [{ AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE: "IPv6" }, true, "[fd00:ec2::254]"],
  [{ AWS_EC2_METADATA_DISABLED: "TRUE" }, true, undefined],
])(
  "with %j, and leave to ask it %s, the instance is at %s",
  (environment, mayAskInstance, host) => {
    expect(instanceMetadataUrl({ environment, mayAskInstance })?.host).toBe(host);
  },
);

test("the token of a container goes to its agent, and to other hosts only with TLS", () => {
  const at = (kind: string, value: string) =>
    containerCredentialsUrl({ environment: { [`AWS_CONTAINER_CREDENTIALS_${kind}_URI`]: value } })
      ?.href;

  expect(at("RELATIVE", "/v2/x")).toBe("http://169.254.170.2/v2/x");
  expect(at("FULL", "http://169.254.170.23/v1")).toBe("http://169.254.170.23/v1");
  expect(at("FULL", "https://host.example/")).toBe("https://host.example/");
  expect(() => at("FULL", "http://host.example/")).toThrow("needs https://");
});

test.each([
  ["eu-central-1", {}, "https://lambda.eu-central-1.amazonaws.com"],
  ["us-gov-west-1", { AWS_ENDPOINT_URL: "" }, "https://lambda.us-gov-west-1.amazonaws.com"],
  ["cn-north-1", { AWS_ENDPOINT_URL_S3: "s3" }, "https://lambda.cn-north-1.amazonaws.com.cn"],
  ["cn-north-1", { AWS_ENDPOINT_URL: "all", AWS_ENDPOINT_URL_LAMBDA: "own" }, "own"],
])("Lambda in %s with %j is at %s", (region, environment, endpoint) => {
  expect(awsEndpointOf("lambda", region, environment)).toBe(endpoint);
});
