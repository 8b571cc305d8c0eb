import { hasCode, ServerError } from "#core/errors/index";
import { queryInspector } from "#runtime/partition/inspection/inspectors";
import { notLeaderError } from "#runtime/partition/inspection/leader-query";
import type { PartitionProcessor } from "#runtime/partition/processor";
import type { BackupNodeContext } from "./backup-host.ts";

/** A typed remote call that the leader of a partition serves. */
export class PartitionLeaderRpc<Request, Answer> {
  readonly #name: string;

  constructor(name: string) {
    this.#name = `backups.${name}`;
  }

  /**
   * Registers the handler, which may get the same request twice. Its errors reach the caller with
   * their codes.
   */
  answer(
    { partitions }: Pick<BackupNodeContext, "partitions">,
    find: (request: Request, processor: PartitionProcessor) => Promise<Answer>,
  ): void {
    partitions.addInspector(this.#name, async ({ partitionId }, request) => {
      const processor = partitions.processor(partitionId);
      if (processor?.isLeader !== true) throw notLeaderError(partitionId);
      try {
        return { value: await find(request as Request, processor) };
      } catch (error) {
        if (!(error instanceof ServerError) || hasCode(error, "PARTITION_NOT_LEADER")) throw error;
        return { error: { code: error.code, message: error.message } };
      }
    });
  }

  async ask(
    { partitions }: Pick<BackupNodeContext, "partitions">,
    partitionId: number,
    request: Request,
  ): Promise<Answer> {
    const { value, error } = await queryInspector<{ value: Answer; error?: ServerError }>(
      partitions,
      {
        partitionId,
        name: this.#name,
        request,
      },
    );
    if (error !== undefined) throw new ServerError(error.code, error.message);
    return value;
  }
}
