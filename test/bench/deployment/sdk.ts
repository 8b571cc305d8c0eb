// The services with the official SDK, as a process: `node sdk.ts PORT`.
import { SDK_SERVICES } from "./sdk-services.ts";
import { serveSdk } from "./serve-sdk.ts";

serveSdk(SDK_SERVICES);
