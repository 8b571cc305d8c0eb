/** What services may use of this package, as `stet/endpoint`. */

export type { FetchHandler, ServedEndpoint, ServeOptions } from "./serve-grpc.ts";
export { serveGrpc } from "./serve-grpc.ts";
