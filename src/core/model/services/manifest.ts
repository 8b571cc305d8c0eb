/** The manifest in which a deployment describes its services during discovery. */
import type { HandlerType, ServiceType } from "../invocation-target.ts";
import type { PartialServiceOptions } from "./service-settings.ts";

/** Options that a manifest may set on a service or a handler. An absent option is inherited. */
export interface ManifestOptions extends PartialServiceOptions {
  readonly lazyState?: boolean | undefined;
  /** State keys that are sent with the Start message even if state is lazy. */
  readonly preloadedStateKeys?: readonly string[] | undefined;
  readonly retryPolicy?: ManifestRetryPolicy | undefined;
}

/** Retry options that a manifest may set. An absent option is inherited. */
export interface ManifestRetryPolicy {
  readonly initialIntervalMs?: number | undefined;
  readonly factor?: number | undefined;
  readonly maxIntervalMs?: number | undefined;
  /** Attempts in total; 0 is taken as 1. */
  readonly maxAttempts?: number | undefined;
  readonly onMaxAttempts?: "pause" | "kill" | undefined;
}

/** Input description of a handler, as the manifest gives it. */
export interface ManifestInput {
  readonly required?: boolean | undefined;
  readonly contentType?: string | undefined;
  readonly jsonSchema?: unknown;
}

/** Output description of a handler, as the manifest gives it. */
export interface ManifestOutput {
  readonly contentType?: string | undefined;
  readonly setContentTypeIfEmpty?: boolean | undefined;
  readonly jsonSchema?: unknown;
}

export interface ManifestHandler {
  readonly name: string;
  /** The handler's type. Undefined if the manifest omits it, so that the service type decides. */
  readonly type: HandlerType | undefined;
  readonly documentation?: string | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly input?: ManifestInput | undefined;
  readonly output?: ManifestOutput | undefined;
  readonly options: ManifestOptions;
}

export interface ManifestService {
  readonly name: string;
  readonly type: ServiceType;
  readonly documentation?: string | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly options: ManifestOptions;
  readonly handlers: readonly ManifestHandler[];
}

/** A deployment's description of itself, normalised from any version of the discovery protocol. */
export interface Manifest {
  readonly protocolMode: "bidi-stream" | "request-response";
  readonly minProtocolVersion: number;
  readonly maxProtocolVersion: number;
  readonly lambdaCompression: "zstd" | undefined;
  /** The services in the order of the manifest, duplicates included. */
  readonly services: readonly ManifestService[];
}
