import { status } from "@grpc/grpc-js";
import type { NodeRoute } from "./node-route.ts";

/** Explains to the user why a node cannot be reached, or does not accept the handlers. */
export function describeLinkFailure(code: status, details: string, { tlsHost }: NodeRoute): string {
  // Strip the text that the gRPC library puts around the reason.
  const reason = details
    .replace(/\. Resolution note:.*$/s, "")
    .replace(/^No connection established\. Last error: (?:Error: )?/, "");
  if (code === status.OK || /^Stream refused/.test(reason)) return "the node is stopping";
  if (code === status.UNIMPLEMENTED) {
    return "no node that takes handlers answers there; is it an older one, or another port?";
  }
  if (code === status.UNAUTHENTICATED) return `${reason}; give it with --secret`;
  if (tlsHost !== undefined) return describeTlsFailure(reason, tlsHost);
  if (/ECONNRESET|socket hang up|Protocol error/i.test(reason)) {
    return `${reason}; if TLS is spoken there, write https:// before the address`;
  }
  return reason;
}

function describeTlsFailure(reason: string, tlsHost: string): string {
  if (/does not match certificate/i.test(reason)) {
    return `its certificate is for another name than ${tlsHost} (${reason})`;
  }
  if (/certificate has expired|not yet valid/i.test(reason)) {
    return `its certificate does not hold today (${reason})`;
  }
  if (/certificate|self.signed|issuer/i.test(reason)) {
    return (
      `this machine does not trust the authority of its certificate (${reason}); ` +
      "name the file of its authority in SSL_CERT_FILE"
    );
  }
  if (/wrong version number|packet length too long/i.test(reason)) {
    return "no TLS is spoken there; write http:// if the connection may be in the clear";
  }
  return reason;
}
