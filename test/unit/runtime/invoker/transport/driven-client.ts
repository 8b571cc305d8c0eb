import { NO_CONNECTION_METRICS } from "#runtime/invoker/transport/connection-metrics";
import type { DeploymentTarget } from "#runtime/invoker/transport/deployment-target";
import type { Transport, TransportRequest } from "#runtime/invoker/transport/transport";
import {
  TRANSPORT_DEFAULTS,
  type TransportOptions,
} from "#runtime/invoker/transport/transport-options";
import { BY_ADDRESS } from "./fake-network.ts";
import type { FakePeer } from "./fake-peers.ts";

/** Starts a client whose connections appear in `peers`, and records what it reports. */
export function driveClient<Peer extends FakePeer>(
  Client: new (target: DeploymentTarget, options: TransportOptions) => Transport,
  peers: readonly Peer[],
  options: Partial<TransportOptions>,
) {
  const measured: Record<string, number[]> = {};
  const metrics = { ...NO_CONNECTION_METRICS };
  for (const name of Object.keys(metrics)) {
    const note = (value = 1) =>
      Object.assign(measured, { [name]: [...(measured[name] ?? []), value] });
    Object.assign(metrics, { [name]: { add: note, observe: note } });
  }
  const transport = new Client(BY_ADDRESS, { ...TRANSPORT_DEFAULTS, metrics, ...options });
  /** Each event begins with the number of its call. */
  const heard: string[] = [];
  const messages: string[] = [];
  let count = 0;
  const call = (request: Partial<TransportRequest> = {}) => {
    const number = count++;
    return transport.open(
      { method: "POST", path: "/", headers: [], ...request },
      {
        onHead() {},
        onData() {},
        onEnd: () => heard.push(`${number} end`),
        onLeaving: () => heard.push(`${number} leaving`),
        onError({ code, message }) {
          heard.push(`${number} ${code}`);
          messages.push(message);
        },
      },
    );
  };
  return {
    transport,
    measured,
    heard,
    messages,
    call,
    calls: (length: number) => Array.from({ length }, () => call()),
    peer: (index = 0) => peers[index] as Peer,
    /** Returns the number of requests that each connection has got. */
    requests: () => peers.map(({ requestCount }) => requestCount),
    workers: () => transport.stats().workers?.(),
  };
}
