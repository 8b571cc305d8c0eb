import type { MetricRegistry } from "../registry.ts";

/** Metrics of client requests, and of their routing to partition leaders. */
export function ingressFamilies(registry: MetricRegistry) {
  return {
    /**
     * Counts calls and sends by `status`: admitted, completed, request_error, invocation_error,
     * ingress_error, or rate-limited. A rate-limited request has no further labels.
     */
    requests: registry.counter("ingress_requests_total", "Calls and sends by outcome.", [
      "status",
      "rpc_service",
      "rpc_type",
    ]),
    /** The duration of requests in seconds, by service and by type (`call` or `send`). */
    duration: registry.histogram(
      "ingress_request_duration_seconds",
      "Whole request, as the client sees it.",
      ["rpc_service", "rpc_type"],
    ),
    connectionsOpened: registry.counter(
      "ingress_http_connection_created_total",
      "Client connections opened.",
    ),
    /** Counts closed client connections. The label `status` is always `success`. */
    connectionsClosed: registry.counter(
      "ingress_http_connection_dropped_total",
      "Client connections closed.",
      ["status"],
    ),
    /** Labels: port = ingress, admin. */
    identityRateLimited: registry.counter(
      "stet_identity_rate_limited_total",
      "Requests that were refused because a token, person or certificate was over its rate.",
      ["port"],
    ),
    inflight: registry.gauge("ingress_inflight_requests", "Requests being answered."),
    waiting: registry.readGauge(
      "stet_ingress_waiting_calls",
      "New calls that wait until the node has time to start them.",
    ),
    overloadRefusals: registry.counter(
      "stet_ingress_overload_refusals_total",
      "Calls of clients or other nodes that were refused with 429 because too many waited.",
    ),
    /** Counts requests to leaders, by partition and status (`completed`, `routing_error`, …). */
    partitionRequests: registry.counter(
      "invocation_client_requests_total",
      "Requests to partition leaders.",
      ["partition_id", "status"],
    ),
    /** Labels: reason = not_leader, no_leader. */
    reroutes: registry.counter(
      "ingress_reroutes_total",
      "Requests that were sent again to another leader.",
      ["reason"],
    ),
    forwardsSent: registry.counter(
      "stet_partition_forwards_sent_total",
      "Requests that were sent to the leader on another node.",
    ),
    forwardsServed: registry.counter(
      "stet_partition_forwards_served_total",
      "Requests of other nodes that were taken here.",
    ),
    /** Labels: outcome = answered, not_leader, unreachable, refused. */
    forwards: registry.counter(
      "stet_partition_forwards_finished_total",
      "Requests to other nodes by outcome.",
      ["outcome"],
    ),
    forwardDuration: registry.summary(
      "stet_partition_forward_duration_seconds",
      "Requests to other nodes, until their answer.",
    ),
    failoverWait: registry.histogram(
      "ingress_failover_wait_seconds",
      "Time that a request spent waiting for a leader.",
    ),
  };
}
