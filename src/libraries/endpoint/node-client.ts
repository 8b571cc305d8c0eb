/** Creates gRPC clients for a node, with TLS or through a proxy as its route requires. */
import { createSecureContext } from "node:tls";
import { type ChannelCredentials, type ChannelOptions, Client, credentials } from "@grpc/grpc-js";
import type { NodeRoute } from "./node-route.ts";

/** The backoff between attempts to reconnect to a node. */
export const RECONNECT_BACKOFF = { firstMs: 100, maxMs: 5_000 };

/**
 * Creates TLS credentials that trust the same certificate authorities as the rest of the process,
 * and ignore the gRPC library's environment variables.
 */
function createTlsCredentials(): ChannelCredentials {
  return credentials.createFromSecureContext(createSecureContext());
}

/**
 * Creates a client with a separate connection, which opens on first use. Its owner closes it only
 * after the last call: a closed client fails its next keepalive ping, which ends all its calls.
 */
export function createNodeGrpcClient(
  { target, tlsHost, proxy }: NodeRoute,
  options: ChannelOptions = {},
): Client {
  const security = tlsHost === undefined ? credentials.createInsecure() : createTlsCredentials();
  return new Client(proxy === undefined ? target : addressOf(proxy), security, {
    "grpc.default_authority": tlsHost ?? target,
    ...(tlsHost === undefined ? {} : { "grpc.ssl_target_name_override": tlsHost }),
    // The gRPC library's own proxy rules would send connections to localhost through the proxy too.
    "grpc.enable_http_proxy": 0,
    ...(proxy === undefined ? {} : tunnelOptions(target, proxy)),
    // Links must not share a connection, since a load balancer may route each to a different node.
    "grpc.use_local_subchannel_pool": 1,
    "grpc.keepalive_time_ms": 20_000,
    "grpc.keepalive_timeout_ms": 10_000,
    "grpc.initial_reconnect_backoff_ms": RECONNECT_BACKOFF.firstMs,
    "grpc.max_reconnect_backoff_ms": RECONNECT_BACKOFF.maxMs,
    "grpc.max_receive_message_length": -1,
    "grpc.max_send_message_length": -1,
    ...options,
  });
}

function addressOf({ hostname, port }: URL): string {
  return `${hostname}:${port || "80"}`;
}

/** Returns the options that the gRPC library would set if it found a proxy in the environment. */
function tunnelOptions(target: string, { username, password }: URL): ChannelOptions {
  const credentials = [username, password].map(decodeURIComponent).join(":");
  return {
    "grpc.http_connect_target": `dns:${target}`,
    ...(username === "" ? {} : { "grpc.http_connect_creds": credentials }),
  };
}
