import { expect, test } from "vitest";
import { discoveryTransportFailure } from "#api/admin/discovery-failure";

/** An error of the transport, with what the system said. */
function failed(code: string, systemCode: string, message = "the reason"): Error {
  const cause = Object.assign(new Error(message), { code: systemCode });
  return Object.assign(new Error(`Connection could not be opened: ${message}`, { cause }), {
    code,
  });
}

test.each([
  ["http://a/", "CONNECT_FAILED", "ECONNREFUSED", "refused", "Make sure that the deployment is"],
  ["http://localhost:1/", "CONNECT_FAILED", "ECONNREFUSED", "refused", "host.docker.internal"],
  ["http://a/", "CONNECT_FAILED", "ECONNRESET", "closed", "if it speaks TLS, use https://"],
  ["http://a/", "CONNECT_FAILED", "ENOTFOUND", "absent", "host and port are right"],
  ["https://a/", "CONNECT_FAILED", "ERR_SSL_WRONG_VERSION_NUMBER", "final", "does not speak TLS"],
  ["https://a/", "CONNECT_FAILED", "DEPTH_ZERO_SELF_SIGNED_CERT", "final", "is not accepted (the"],
  ["https://a/", "CONNECT_FAILED", "CERT_HAS_EXPIRED", "final", "is not accepted (the reason)"],
  ["http://a/", "CONNECTION_LOST", "ECONNRESET", "failing", "the reason"],
  ["http://a/", "TIMEOUT", "", "final", "the reason"],
])("%s with %s, %s is %s", (uri, code, systemCode, kind, advice) => {
  const failure = discoveryTransportFailure(failed(code, systemCode), { uri, httpVersion: "h2" });

  expect(failure.kind).toBe(kind);
  expect(failure.error.restateCode).toBe("META0003");
  expect(failure.error.message).toContain(advice);
  // The transport quotes the system already.
  expect(failure.error.message.split("the reason").length).toBeLessThanOrEqual(2);
});
