/** `stet/testing`: the library for testing services against a server in the test's process. */

export type {
  Fate,
  Fates,
  HandlerMessage,
  IndexedObject,
  ObjectQuery,
  ScopeOption,
  Serde,
  Span,
  StateProxy,
  TestPortNumbers,
  TestRule,
  TestRules,
  TestServerOptions,
  TestServerOptions as TestEnvironmentOptions,
  TestSettings,
  TimeControl,
  UntypedState,
} from "./api.ts";
export {
  everyCrash,
  type RandomFaultsOptions,
  randomFaults,
  type Scenario,
} from "./crashes.ts";
export { RestateContainer } from "./restate-container.ts";
export {
  TestServer,
  /** An alias, for suites that were written for Restate's Testcontainers package. */
  TestServer as RestateTestEnvironment,
} from "./test-server.ts";
