/**
 * Chooses the transport for a deployment with a host name. Only this file imports all transports.
 */

import { addressRefusalOf, refusingTransport } from "./address-guard.ts";
import { AlpnTransport } from "./alpn-transport.ts";
import { type DeploymentTarget, deploymentTargetOf } from "./deployment-target.ts";
import { GrpcTransport } from "./grpc/grpc-transport.ts";
import { Http1Transport } from "./http1-transport.ts";
import { NodeHttp2Transport } from "./node-http2-transport.ts";
import { OwnHttp2Transport } from "./own-http2/pool.ts";
import { ResendingTransport } from "./resending-transport.ts";
import type { DeploymentAddress, Transport } from "./transport.ts";
import { TRANSPORT_DEFAULTS, type TransportOptions } from "./transport-options.ts";

/** gRPC servers disconnect clients that ping more often than every 5 minutes. */
const GRPC_PING_PAUSE_MS = 310_000;

/**
 * Creates the transport for one deployment. Nothing is connected before the first `open`.
 *
 * @param overrides settings that differ from `TRANSPORT_DEFAULTS`
 * @throws TransportError INVALID_REQUEST if the URI is not usable
 */
export function createTransport(
  address: DeploymentAddress,
  overrides: Partial<TransportOptions> = {},
): Transport {
  const options: TransportOptions = { ...TRANSPORT_DEFAULTS, ...overrides };
  const target = deploymentTargetOf(address.uri);
  const refusal = addressRefusalOf(target, options);
  if (refusal !== undefined) return refusingTransport(refusal);
  const hasTls = target.secure || options.proxies.proxyFor(target)?.protocol === "https:";
  if (hasTls) options.trustSystem();
  return new ResendingTransport(
    createForProtocol(address, target, options),
    options.resendBytesMax,
  );
}

function createForProtocol(
  { protocol }: DeploymentAddress,
  target: DeploymentTarget,
  options: TransportOptions,
): Transport {
  if (target.scheme === "grpc" || target.scheme === "grpcs") {
    const patient = { ...options, pingPauseMs: GRPC_PING_PAUSE_MS };
    return new GrpcTransport(createHttp2Transport(target, patient));
  }
  if (protocol === "http1") return new Http1Transport(target, options);
  if (!target.secure) return createHttp2Transport(target, options);
  return new AlpnTransport(target, options, (answered) =>
    answered === "h2" ? createHttp2Transport(target, options) : new Http1Transport(target, options),
  );
}

function createHttp2Transport(target: DeploymentTarget, options: TransportOptions): Transport {
  return options.http2Client === "own"
    ? new OwnHttp2Transport(target, options)
    : new NodeHttp2Transport(target, options);
}
