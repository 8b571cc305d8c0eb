// Serves large documents in a process of their own, so that they delay no other handler.
import * as restate from "@restatedev/restate-sdk";
import { largePayloads } from "#fixtures/real-work/payloads";
import { servicesOf } from "#fixtures/real-work/services";
import { LARGE_SESSIONS, serveSdk } from "./serve-sdk.ts";

const json = restate.serde.json as restate.Serde<unknown>;
serveSdk(servicesOf(largePayloads(0), json), LARGE_SESSIONS);
