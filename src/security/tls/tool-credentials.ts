import { readTlsCredentials, type TlsCredentials } from "./credentials.ts";

/**
 * Reads the certificate and the trusted authorities of a command's user. It uses the same
 * environment variables as the server (`STET_TLS__CERT_FILE` and so on).
 *
 * @throws Error that names the file and what is wrong with it
 */
export function readToolCredentials(
  environment: Readonly<Record<string, string | undefined>>,
): TlsCredentials {
  const setting = (name: string) =>
    environment[`STET_TLS__${name}`] ?? environment[`RESTATE_TLS__${name}`] ?? "";
  const caFiles = setting("CA_FILES")
    .split(",")
    .map((file) => file.trim())
    .filter((file) => file !== "");
  return readTlsCredentials({
    certFile: setting("CERT_FILE"),
    keyFile: setting("KEY_FILE"),
    caFiles,
  });
}
