import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { CertificateAuthority } from "#security/ca/authority";
import { CertificateRenewer } from "#security/ca/renewal";

const DAY_MS = 86_400_000;
const START_MS = Date.parse("2030-01-01T00:00:00Z");

test("a node renews its certificate after two thirds of its life, and tries until it can", async () => {
  let nowMs = START_MS;
  const files = new Map<string, string>();
  const folder = {
    path: "",
    pathOf: (file: string) => file,
    read: (file: string) => files.get(file),
    write: (file: string, text: string) => void files.set(file, text),
  };
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const options = { folder, clock, lifetimeMs: 30 * DAY_MS, revokedAtMs: () => undefined };
  const authority = await CertificateAuthority.found(options, { name: "node-1", hosts: [] });
  const daysLeft = () => {
    const { validTo } = new X509Certificate(files.get("certificate") ?? "");
    return Math.round((Date.parse(validTo) - nowMs) / DAY_MS);
  };
  /** Resolves when the certificate was looked at. */
  let looked = Promise.withResolvers<() => void>();
  const scheduler = {
    after: (_delayMs: number, run: () => void) => {
      looked.resolve(run);
      return { cancel: () => undefined };
    },
  };
  let isReachable = true;
  const logger = { info: () => undefined, warn: () => undefined };
  const renew = (certificate: string) =>
    isReachable ? authority.renew(certificate) : Promise.reject(new Error("down"));
  const renewal = new CertificateRenewer({ folder, clock, scheduler, logger, renew } as never);

  const seen: number[] = [];
  for (const [day, isUp] of [
    [19, true],
    [21, false],
    [22, true],
    [23, true],
  ] as const) {
    const look = await looked.promise;
    looked = Promise.withResolvers();
    nowMs = START_MS + day * DAY_MS;
    isReachable = isUp;
    look();
    await looked.promise;
    seen.push(daysLeft());
  }
  renewal.close();
  expect(seen).toEqual([11, 9, 30, 29]);
});
