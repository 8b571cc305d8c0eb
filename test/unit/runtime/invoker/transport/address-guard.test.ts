import { expect, test } from "vitest";
import { AddressRules } from "#platform/outbound/index";
import { checkedDnsLookupOption } from "#runtime/invoker/transport/address-guard";
import { A, B, resolveWith, useFakeNetwork } from "./fake-network.ts";

const network = useFakeNetwork();

test.each([
  [[A, B], [], [A, B]],
  [[A, B], [A], [B]],
  [[A], [A], expect.stringContaining(`no deployments at workers.test (${A})`)],
  [new Error("no such name"), [], "Error: no such name"],
])("of the answer %s, a ban of %j leaves %s", async (addresses, forbidden, expected) => {
  network.addresses = addresses;

  const found = resolveWith(checkedDnsLookupOption(new AddressRules({ forbidden })));

  expect(await found.catch(String)).toEqual(expected);
});
