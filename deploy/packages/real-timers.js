// What these names mean in the libraries that tests import. The fake timers of a test runner replace
// the globals and the members of these modules, but not what was imported from them by name.
export { performance } from "node:perf_hooks";
export {
  clearImmediate,
  clearInterval,
  clearTimeout,
  setImmediate,
  setInterval,
  setTimeout,
} from "node:timers";
