import { describe, expect, test } from "vitest";
import { failureTrailers } from "#api/ingress/grpc/grpc-status";
import type { InvocationId } from "#core/model/index";

const ID = "inv_1gdJBtdVEcM942bjcDmb1c1khoaJe11Hbz" as InvocationId;
const MANY = Array.from({ length: 1_000 }, (_, index) => [`key${index}`, "v"] as const);

function fail(message: string, metadata: readonly (readonly [string, string])[] = []) {
  const fields = failureTrailers(
    { invocationId: ID },
    { code: 409, message, metadata, stacktrace: undefined },
  );
  const trailers: Record<string, string> = {};
  for (let i = 0; i < fields.length; i += 2)
    trailers[fields[i] as string] = fields[i + 1] as string;
  return {
    /** As clients count it against their limit. */
    bytes: fields.join("").length + 16 * fields.length,
    message: decodeURIComponent(trailers["grpc-message"] ?? ""),
    encoded: trailers["grpc-message"],
    details: Buffer.from(trailers["grpc-status-details-bin"] ?? "", "base64").toString(),
  };
}

describe("trailers of a failure are taken by every client", () => {
  test.each([
    ["short", "boom", 4],
    ["long", "a".repeat(5_000), 2_048],
    ["Japanese", "あ".repeat(1_000), 341],
    ["emoji", `a${"🙂".repeat(2_000)}`, 511],
    ["all percent signs", "%".repeat(5_000), 1_024],
    ["plain and other characters", "aaa%".repeat(5_000), 2_048],
  ])("with a message that is %s", (_what, message, characters) => {
    for (const metadata of [[], [["k", "あ".repeat(9_000)]], MANY] as const) {
      const failed = fail(message, metadata);

      expect(failed.message).toBe(message.slice(0, characters));
      expect(failed.details).toContain(ID);
      expect(failed.bytes).toBeLessThanOrEqual(7_680);
    }
  });

  test("with those entries of the metadata that fit, whole", () => {
    const { details } = fail("boom", [
      ["long", "x".repeat(9_000)],
      ["short", "kept"],
    ]);

    expect(details).toContain("kept");
    expect(details).not.toContain("xx");
  });

  test("with spaces at the ends of the message, which proxies cut off", () => {
    expect(fail(" a b ").encoded).toBe("%20a b%20");
    expect(fail(" ").encoded).toBe("%20");
  });
});
