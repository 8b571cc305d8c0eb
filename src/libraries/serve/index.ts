/** `stet-library/serve` and `stet/serve`: serves handlers in Node.js, and drains on SIGTERM. */

export { loadEnv } from "./env-file.ts";
export { type ServeOptions, serve, type Worker } from "./serve.ts";
