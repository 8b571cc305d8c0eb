/** Serves a function behind the mock of Lambda; servers assume a role to call it. */

import {
  AwsMock,
  functionArn,
  type LambdaFunction,
  ROLE_ARN,
} from "../../../../fixtures/aws-mock.ts";
import { type Served, servedAt } from "./served.ts";

/** A server knows one endpoint of Lambda, so all functions are behind one mock. */
let started: Promise<AwsMock> | undefined;

export async function serveFunction(
  name: string,
  qualifier: string,
  run: LambdaFunction,
): Promise<Served> {
  started ??= AwsMock.start();
  const aws = await started;
  aws.functions.set(name, run);
  const close = () => void aws.functions.delete(name);
  const served = servedAt(functionArn(name, qualifier), close, { assume_role_arn: ROLE_ARN });
  return { ...served, settings: aws.variables };
}
