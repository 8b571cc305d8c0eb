// `npm run bundle` replaces the SDK with its build for workerd, in all files that import it.
import { createEndpointHandler } from "@restatedev/restate-sdk/fetch";
import { support } from "./agent.js";

// biome-ignore lint/style/noDefaultExport: workerd looks for the default export.
export default { fetch: createEndpointHandler({ services: [support] }) };
