import { exec } from "node:child_process";
import type { AwsEnvironment } from "./aws-host.ts";
import { CredentialsError, type IssuedCredentials, parseCredentialsJson } from "./credentials.ts";

const TIMEOUT_MS = 60_000;
const OUTPUT_BYTES_MAX = 256 * 1024;

/**
 * Runs the `credential_process` of a profile. Errors quote neither the command nor its output,
 * since either may contain secrets.
 *
 * @throws CredentialsError
 */
export async function runCredentialProcess(
  command: string,
  profile: string,
  { environment }: AwsEnvironment,
): Promise<IssuedCredentials> {
  const origin = `The credential_process of the profile "${profile}"`;
  // Use SIGKILL: all requests wait for this program to exit, and it may ignore SIGTERM.
  const limits = {
    timeout: TIMEOUT_MS,
    killSignal: "SIGKILL",
    maxBuffer: OUTPUT_BYTES_MAX,
  } as const;
  const output = await new Promise<string>((resolve, reject) => {
    const child = exec(command, { env: environment, ...limits }, (error, stdout) => {
      if (error === null) return resolve(stdout);
      const reason = error.killed
        ? `did not finish in ${TIMEOUT_MS / 1_000} s`
        : `failed with exit code ${error.code ?? error.signal}`;
      reject(new CredentialsError(`${origin} ${reason}. Run it as the node's user to see why`));
    });
    child.stdin?.end();
  });
  return parseCredentialsJson(output, origin);
}
