// Keys that a key service has wrapped are stored in no other form, so they have to come back.
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { Secret } from "#base/secret";
import { type MasterKey, openMasterKeys } from "#security/encryption/master-key";

/** A key service of two shell commands, which get the line as `$line`. */
function serviceOf(wrap: string, unwrap: string): MasterKey {
  const script = `read line; if [ "$0" = wrap ]; then ${wrap}; else ${unwrap}; fi`;
  const masterKeyCommand = ["sh", "-c", script].map((word) => new Secret(word));
  const files = { masterKeyFile: undefined, previousMasterKeyFile: undefined };
  return openMasterKeys({ ...files, masterKeyCommand })[0] as MasterKey;
}

const WRAP = 'echo "v1:$line"';
const UNWRAP = 'echo "$line" | cut -d: -f2';

test("a key comes back from a service that works", async () => {
  const [service, key] = [serviceOf(WRAP, UNWRAP), randomBytes(32)];

  expect(await service.unwrap(await service.wrap(key))).toEqual(key);
});

test.each([
  ["prints its failure and ends with 0", "echo null", UNWRAP, /does not return the key/],
  ["prints a remark first", `echo Signed in; ${WRAP}`, UNWRAP, /does not return the key/],
  ["may wrap but not unwrap", WRAP, "echo AccessDenied >&2; exit 1", /unwrap.*AccessDenied/],
])("a service that %s wraps no key", async (_, wrap, unwrap, problem) => {
  await expect(serviceOf(wrap, unwrap).wrap(randomBytes(32))).rejects.toThrow(problem);
});
