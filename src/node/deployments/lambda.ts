import {
  assumeRole,
  awsEndpointOf,
  CredentialCache,
  type CredentialDependencies,
  type CredentialProvider,
  findCredentials,
  readTextFile,
} from "#platform/aws/index";
import { LambdaTransport, type Transport } from "#runtime/invoker/index";
import type { LambdaAddress, LambdaSettings } from "#runtime/schema/index";
import type { NodeOptions } from "../options.ts";

/** The most identities whose credentials are cached. Beyond that, the whole cache is cleared. */
const IDENTITIES_MAX = 1_000;
const JITTER_STEPS = 1_000;

/**
 * Creates the transports to Lambda functions. Calls and discovery share the credentials of each
 * role.
 */
export class LambdaTransportFactory {
  readonly #options: NodeOptions;
  readonly #host: CredentialDependencies;
  readonly #identities = new Map<string, CredentialProvider>();

  constructor(options: NodeOptions) {
    const { world, logger, environment = {}, mayAskInstance } = options;
    this.#options = options;
    this.#host = {
      environment,
      mayAskInstance,
      logger,
      clock: world.clock,
      readFile: readTextFile,
    };
  }

  /**
   * Creates the transport to one Lambda function.
   * @param connect creates the transport to the Lambda service
   */
  transportTo(
    { uri: arn, region }: LambdaAddress,
    { assumeRoleArn, compression }: LambdaSettings,
    connect: (endpoint: string) => Transport,
  ): Transport {
    const { configuration, world } = this.#options;
    const { compressionThresholdBytes } = configuration.invoker;
    return new LambdaTransport({
      arn,
      region,
      connect,
      clock: world.clock,
      scheduler: world.scheduler,
      endpoint: awsEndpointOf("lambda", region, this.#host.environment),
      credentials: () => this.#credentials(region, assumeRoleArn?.reveal()),
      compressFromBytes: compression === undefined ? undefined : compressionThresholdBytes,
      jitter: () => world.random.nextBelow(JITTER_STEPS) / JITTER_STEPS,
    });
  }

  /** Returns the credentials of the role, or the node's own if no role is given. */
  #credentials(region: string, roleArn?: string): CredentialProvider {
    const key = `${region} ${roleArn ?? ""}`;
    const known = this.#identities.get(key);
    if (known !== undefined) return known;
    if (this.#identities.size >= IDENTITIES_MAX) this.#identities.clear();
    const host = this.#host;
    const { awsProfile: profile, awsExternalId } = this.#options.configuration.invoker;
    const externalId = awsExternalId?.reveal();
    const provider =
      roleArn === undefined
        ? findCredentials({ profile, region }, host)
        : new CredentialCache(async () => {
            const own = await this.#credentials(region).get();
            return await assumeRole({ roleArn, region, externalId }, own, host);
          }, host);
    this.#identities.set(key, provider);
    return provider;
  }
}
