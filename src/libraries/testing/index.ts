/** What tests of services may use of this package, as `stet/testing`. */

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
  /** Under the name of the package that starts the original in a container. */
  TestServer as RestateTestEnvironment,
} from "./test-server.ts";
