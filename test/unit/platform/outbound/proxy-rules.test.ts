import { describe, expect, test } from "vitest";
import { ProxyRules, parseProxyUrl, proxySettingsOf } from "#platform/outbound/index";

const PROXY = "http://proxy.example:3128";

function isProxied(exempt: string, host: string, port = 443): boolean {
  const rules = new ProxyRules({ all: PROXY, exempt });
  return rules.proxyFor({ secure: true, host, port }) !== undefined;
}

describe("a proxy", () => {
  test("is chosen by the scheme of the target, with one for all others", () => {
    const rules = new ProxyRules({ https: "http://secure:1", all: "rest:2" });
    const target = { host: "a.example", port: 80 };

    expect(rules.proxyFor({ ...target, secure: true })?.host).toBe("secure:1");
    expect(rules.proxyFor({ ...target, secure: false })?.host).toBe("rest:2");
  });

  test.each([
    "localhost",
    "LOCALHOST.",
    "api.localhost",
    "127.0.0.1",
    "127.9.9.9",
    "::1",
    "[::1]",
    "::ffff:127.0.0.1",
    "0.0.0.0",
  ])("is never used for this machine: %s", (host) => {
    expect(isProxied("", host)).toBe(false);
  });

  test("may be written without a scheme, and with credentials", () => {
    expect(parseProxyUrl("proxy:3128")?.href).toBe("http://proxy:3128/");
    expect(parseProxyUrl("http://me:p%40ss@proxy")?.password).toBe("p%40ss");
  });

  test.each(["socks5://proxy:1080", "ftp://proxy", "http://", "", "a b"])(
    "cannot be %j",
    (text) => {
      expect(parseProxyUrl(text)).toBeUndefined();
    },
  );
});

describe("an exempt target", () => {
  test.each([
    ["*", "a.example", true],
    ["a.example", "a.example", true],
    ["a.example", "A.Example.", true],
    ["a.example", "b.a.example", true],
    ["a.example", "ba.example", false],
    [".a.example", "b.a.example", true],
    ["*.a.example", "b.a.example", true],
    ["x, a.example", "a.example", true],
    ["x a.example", "a.example", true],
    ["a.example:443", "a.example", true],
    ["a.example:444", "a.example", false],
    ["10.0.0.0/8", "10.1.2.3", true],
    ["10.0.0.0/8", "11.1.2.3", false],
    ["10.0.0.1", "10.0.0.1", true],
    ["10.0.0.1", "10.0.0.2", false],
    ["10.0.0.1:443", "10.0.0.1", true],
    ["fd00::/8", "fd12::1", true],
    ["[fd12::1]:443", "fd12::1", true],
    ["10.0.0.1/99", "10.0.0.2", false],
    ["", "a.example", false],
    [",", "a.example", false],
  ])("%j, asked for %s: %s", (exempt, host, isExempt) => {
    expect(isProxied(exempt, host)).toBe(!isExempt);
  });
});

test("variables count in capitals and in small letters, empty ones do not", () => {
  const environment = { HTTP_PROXY: "", http_proxy: "a:1", HTTPS_PROXY: "b:2", no_proxy: "c" };

  const settings = proxySettingsOf(environment);

  expect(settings).toEqual({ http: "a:1", https: "b:2", all: undefined, exempt: "c" });
});
