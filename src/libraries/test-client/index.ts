/** `stet-library/testing`: tests handlers against `stet test-server`, without the server package. */

export type { TestRule, TestRules } from "./rules.ts";
export { startTestServer, type TestServer, type TestServerOptions } from "./test-server.ts";
