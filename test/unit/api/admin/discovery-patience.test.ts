import { expect, test } from "vitest";
import { discoverDeployment } from "#api/admin/discovery";

/** How long a deployment is asked that fails in this way, by a clock that only pauses move. */
async function askedForMs(systemCode: string): Promise<number> {
  let nowMs = 0;
  const cause = Object.assign(new Error(systemCode), { code: systemCode });
  const failure = Object.assign(new Error("failed", { cause }), { code: "CONNECT_FAILED" });
  const tools = {
    discover: () => Promise.reject(failure),
    clock: { nowMs: () => nowMs, monotonicMs: () => nowMs },
    pause: async (durationMs: number) => {
      nowMs += durationMs;
    },
  };
  const target = { uri: "http://a/", httpVersion: "h2", additionalHeaders: [] } as const;
  const client = { userAgent: undefined, signal: new AbortController().signal };
  await expect(discoverDeployment(tools, target, client)).rejects.toThrow(/tried for/);
  return nowMs;
}

test("an address where nobody listens is given up sooner than an unknown name", async () => {
  expect(await askedForMs("ECONNREFUSED")).toBe(2_000);
  expect(await askedForMs("ENOTFOUND")).toBe(10_000);
});
