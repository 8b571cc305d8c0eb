import { expect, test } from "vitest";
import { checkDeploymentAddress } from "#runtime/schema/index";

function read(text: string): string {
  const result = checkDeploymentAddress(text);
  return result.ok ? result.address.uri : `refused: ${result.problem}`;
}

test.each([
  ["http://localhost:9080", "http://localhost:9080/"],
  ["HTTPS://Handlers.Example/Path?q=1", "https://handlers.example/Path?q=1"],
  [" http://localhost:9080/\n", "http://localhost:9080/"],
  ["\uFEFFhttp://localhost:9080", "http://localhost:9080/"],
  ["http://[::1]:9080/a/", "http://[::1]:9080/a/"],
  ["http://my_service:1", "http://my_service:1/"],
  ["http://host:/a", "http://host/a"],
  ["http://host:65535", "http://host:65535/"],
  ["http://host/a#fragment", "http://host/a"],
  ["http://bücher.example:9080/größe", "http://xn--bcher-kva.example:9080/gr%C3%B6%C3%9Fe"],
])("%j is read as %s", (text, uri) => {
  expect(read(text)).toBe(uri);
});

const NOT_ABSOLUTE = "is not absolute, only absolute URIs can be used.";

test.each([
  ["", "It is empty"],
  ["/foo", `The provided uri /foo ${NOT_ABSOLUTE}`],
  ["localhost:9080", `${NOT_ABSOLUTE} Did you mean http://localhost:9080?`],
  ["handlers.example/a", `${NOT_ABSOLUTE} Did you mean http://handlers.example/a?`],
  ["http:/localhost:9080", `${NOT_ABSOLUTE} Did you mean http://localhost:9080?`],
  ["http//localhost:9080", `${NOT_ABSOLUTE} Did you mean http://localhost:9080?`],
  ["http:localhost", `${NOT_ABSOLUTE} Did you mean http://localhost?`],
  ["not a uri", NOT_ABSOLUTE],
  ["ftp://host/", "The scheme 'ftp' is not supported"],
  ["unix:///tmp/a.sock", "The scheme 'unix' is not supported"],
  ["http://", "It has no host"],
  ["http://:9080", "It has no host"],
  ["http://host:0", "The port '0' is not a number from 1 to 65535"],
  ["http://host:65536", "The port '65536' is not"],
  ["http://host:abc/", "The port 'abc' is not"],
  ["http://a b/", "contains a space"],
  ["http://a/b c", "contains a space"],
  ["http://::1:9080", "An IPv6 address goes into brackets, as in http://[::1]:9080"],
  ["http://[::1:9080", "is no valid host and port"],
  ["http://[::g]:9080", "has no valid host"],
  ["arn:aws:lambda:eu-central-1:123456789012:function:f", "given as 'arn'"],
  [`http://host/${"a".repeat(5_000)}`, "It is longer than 4096 characters"],
])("%j is refused: %s", (text, problem) => {
  expect(read(text)).toMatch(/^refused: /);
  expect(read(text)).toContain(problem);
});

test("a password is refused, and not repeated", () => {
  const problem = read("http://ada:s3cret@host:9080/");

  expect(problem).toContain("refused: It contains a user name or a password");
  expect(problem).toContain("'additional_headers'");
  expect(problem).not.toContain("s3cret");
});
