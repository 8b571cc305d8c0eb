import { expect, test } from "vitest";
import { clientKeyOf } from "#platform/listener/client-connection-counts";
import { RequestRateLimiter } from "#security/auth/request-rates";
import { ratePerSecond } from "#security/permissions/rate";

function at(allowed: number) {
  const clock = { timeMs: 5_000, nowMs: () => clock.timeMs, monotonicMs: () => clock.timeMs };
  const all = new RequestRateLimiter(clock);
  const rates = { waitMsOf: (client: string) => all.waitMsOf(client, ratePerSecond(allowed)) };
  const count = (client: string, tries: number): number =>
    Array.from({ length: tries }, () => rates.waitMsOf(client)).filter((waitMs) => waitMs === 0)
      .length;
  return { clock, rates, count };
}

test("a client gets its requests per second, whatever others do", () => {
  const { clock, rates, count } = at(10);

  expect(count("a", 50)).toBe(10);
  expect(rates.waitMsOf("a")).toBe(100);
  expect(count("b", 50)).toBe(10);
  clock.timeMs += 300;
  expect(count("a", 50)).toBe(3);
  clock.timeMs += 60_000;
  expect(count("a", 50)).toBe(10);
});

test("a rate of one lets one through, then makes the client wait a second", () => {
  const { clock, count } = at(1);
  expect(count("a", 3)).toBe(1);
  clock.timeMs += 999;
  expect(count("a", 3)).toBe(0);
  clock.timeMs += 1;
  expect(count("a", 3)).toBe(1);
});

test.each([3, 7, 11, 999, 30_000])("a rate of %d lets exactly so many through at once", (rate) => {
  expect(at(rate).count("a", rate + 5)).toBe(rate);
});

test("beyond 100,000 clients, the one that was quiet for longest is forgotten", () => {
  const { count } = at(1);
  for (let client = 0; client <= 100_000; client++) count(`${client}`, 1);
  expect([count("1", 1), count("0", 1)]).toEqual([0, 1]);
});

test.each([
  ["10.0.0.1", "10.0.0.1"],
  ["::ffff:10.0.0.1", "10.0.0.1"],
  ["2001:db8:1:2:3:4:5:6", "2001:db8:1:2"],
  ["2001:db8::6", "2001:db8:0:0"],
  ["::1", "0:0:0:0"],
])("the client of %s is %s", (address, client) => {
  expect(clientKeyOf(address)).toBe(client);
});
