import { revealSecretOptions } from "#base/secret-options";
import type { Tracer } from "#connectors/tracing/tracer";
import {
  type InvocationId,
  type InvocationMetadata,
  isTraceSampled,
  traceIdIn,
} from "#core/model/index";
import { outboundOptions } from "#platform/config/outbound-options";
import type { NodeOptions } from "../options.ts";
import { hasMasterKey } from "./keys.ts";

/**
 * Starts exporting traces, if the node has a collector. With invalid tracing settings, the node
 * reports a problem and still serves calls.
 */
export async function openTracing(options: NodeOptions): Promise<Tracer | undefined> {
  const { configuration, environment = {}, world, metrics, conditions } = options;
  const { headers, sampleRatio } = configuration.tracing;
  const endpoint = configuration.tracing.endpoint?.reveal();
  if (!hasCollector(endpoint, environment)) return undefined;
  const { openTracer } = await import("#connectors/tracing/tracer");
  const { clusterName, nodeName } = configuration.node;
  try {
    return await openTracer({
      settings: { endpoint, headers: revealSecretOptions(headers), sampleRatio },
      environment,
      route: outboundOptions(configuration, environment),
      node: { instance: `${clusterName}/${nodeName}`, version: options.version },
      hidesMessages: hasMasterKey(options),
      clock: world.clock,
      scheduler: world.scheduler,
      random: world.random,
      logger: options.logger.child({ component: "tracing" }),
      conditions,
      counters: metrics.tracing,
    });
  } catch (error) {
    conditions.report("TRACES_NOT_EXPORTED", { detail: (error as Error).message });
    return undefined;
  }
}

function hasCollector(
  endpoint: string | undefined,
  environment: NonNullable<NodeOptions["environment"]>,
): boolean {
  const read = (name: string): string => environment[`OTEL_${name}`]?.trim().toLowerCase() ?? "";
  if (read("SDK_DISABLED") === "true" || read("TRACES_EXPORTER") === "none") return false;
  return Boolean(
    endpoint || read("EXPORTER_OTLP_TRACES_ENDPOINT") || read("EXPORTER_OTLP_ENDPOINT"),
  );
}

/**
 * Returns a function that finds the trace id and URL of an invocation, for the web console. The id
 * may come from the caller's `traceparent`, so the trace may have only the caller's spans.
 */
export function createTraceFinder({ tracer, configuration }: NodeOptions) {
  const { linkTemplate } = configuration.tracing;
  return (invocationId: InvocationId, metadata: InvocationMetadata) => {
    const { traceParent } = metadata;
    const id = traceParent ? traceIdIn(traceParent) : tracer?.traceIdOf(invocationId, metadata);
    if (id === undefined) return undefined;
    const template = traceParent && !isTraceSampled(traceParent) ? undefined : linkTemplate;
    const url = template?.replaceAll("{trace_id}", id).replaceAll("{invocation_id}", invocationId);
    return { id, url: url ?? null };
  };
}
