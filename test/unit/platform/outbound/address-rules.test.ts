import { expect, test } from "vitest";
import { AddressRules, parseHostPattern } from "#platform/outbound/index";

test.each([
  [{}, "a.example", "10.0.0.1", true],
  [{ allowed: ["a.example"] }, "b.a.example", "10.0.0.1", true],
  [{ allowed: ["a.example"] }, "b.example", "10.0.0.1", false],
  [{ allowed: ["10.0.0.0/8"] }, "b.example", "10.0.0.1", true],
  [{ allowed: ["10.0.0.0/8"] }, "b.example", "11.0.0.1", false],
  [{ forbidden: ["10.0.0.1"] }, "b.example", "10.0.0.1", false],
  [{ forbidden: ["10.0.0.1"] }, "[::ffff:10.0.0.1]", undefined, false],
  [{ forbidden: ["127.0.0.0/8"] }, "0.0.0.0", undefined, false],
  [{ forbidden: ["127.0.0.0/8"] }, "b.example", "::ffff:0:0", false],
  [{ forbidden: ["::1"] }, "[::]", undefined, false],
  [{ allowed: ["127.0.0.1"] }, "b.example", "0.0.0.0", true],
  [{ forbidden: ["fe80::/10"] }, "b.example", "fe80::1", false],
  [{ allowed: ["*"], forbidden: ["b.example"] }, "B.example.", "10.0.0.1", false],
])("%j lets %s with the address %s pass: %s", (settings, host, address, isAllowed) => {
  expect(new AddressRules(settings).permits(host, address)).toBe(isAllowed);
});

test.each(["10.0.0.0/33", "10.0.0.0/x", "a.example/8", "::/129", "a.example:443", "a.*", ""])(
  "%s is no place",
  (text) => {
    expect(parseHostPattern(text)).toBeUndefined();
  },
);
