import { rootCertificates } from "node:tls";
import { expect, test } from "vitest";
import { findUnknownCertificates } from "#platform/outbound/trusted-certificates";

const [first = "", second = "", third = ""] = rootCertificates;

test("a certificate that is known, or comes twice, is not added, however its lines end", () => {
  const found = [first.replaceAll("\n", "\r\n"), second, `${second}\n`, third];

  const added = findUnknownCertificates(found, [first, third]);

  expect(added).toEqual([second]);
});
