import { expect, test } from "vitest";

import {
  isUnknownHostName,
  resolveNodeAddresses,
} from "../../../../cluster/membership/shared-name.ts";

const addresses: Readonly<Record<string, readonly string[]>> = {
  "stet-headless": ["10.0.0.1", "10.0.0.2", "10.0.0.3"],
  "stet-six": ["fd00::1", "fd00::2"],
  "stet-0": ["10.0.0.1"],
  localhost: ["127.0.0.1", "::1"],
};

async function resolve(host: string) {
  const found = addresses[host];
  if (found === undefined) throw new Error(`ENOTFOUND ${host}`);
  return found.map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
}

test.each([
  [
    "http://stet-headless:5122/",
    ["http://10.0.0.1:5122", "http://10.0.0.2:5122", "http://10.0.0.3:5122"],
  ],
  ["stet-six:5122", ["http://[fd00::1]:5122", "http://[fd00::2]:5122"]],
])("a name that several nodes share stands for all of them: %s", async (address, expected) => {
  expect(await resolveNodeAddresses(address, resolve)).toEqual(expected);
});

test.each([
  "http://stet-0:5122",
  "localhost:5122",
  "http://10.0.0.9:5122",
  "http://[::1]:5122",
  "unborn:1",
])("the address of one node is left as it is: %s", async (address) => {
  expect(await resolveNodeAddresses(address, resolve)).toEqual([address]);
});

test("a name is unknown if the name service says so, not if it is out of reach", async () => {
  const failing = (code: string) => async () => {
    throw Object.assign(new Error(code), { code });
  };

  const answers = await Promise.all([
    isUnknownHostName("http://stet-9:5122", failing("ENOTFOUND")),
    isUnknownHostName("http://stet-9:5122", failing("EAI_AGAIN")),
    isUnknownHostName("http://stet-0:5122", resolve),
  ]);

  expect(answers).toEqual([true, false, false]);
});
