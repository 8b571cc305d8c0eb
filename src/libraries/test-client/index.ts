/** `stet-library/testing`: tests handlers with `stet test-server`, without the server package. */

export type { TestRule, TestRules } from "./rules.ts";
export { startTestServer, type TestServer, type TestServerOptions } from "./test-server.ts";
