import { PRODUCT_DEFECTS } from "./planted-product-defects.ts";

/** One defect: a text of a source file, and what takes its place. */
export interface PlantedDefect {
  readonly name: string;
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/**
 * Defects that somebody might write, each in one place. Every one of them has to be found: one
 * that is not needs another scenario or assertion, or does no harm and is not worth listing.
 */
export const PLANTED_DEFECTS: readonly PlantedDefect[] = [
  {
    name: "a vote goes to a candidate with an older log",
    file: "cluster/raft/election.ts",
    from: "const granted = mayVote && log.isUpToDate({ index: message.index, term: message.logTerm });",
    to: "const granted = mayVote;",
  },
  {
    name: "a vote is not recorded",
    file: "cluster/raft/election.ts",
    from: "    raft.vote = message.from;\n  }\n}",
    to: "  }\n}",
  },
  {
    name: "an unapplied membership change does not keep a replica from campaigning",
    file: "cluster/raft/election.ts",
    from: "  if (hasUnappliedConfChange(raft)) {",
    to: "  if (raft.id < 0 && hasUnappliedConfChange(raft)) {",
  },
  {
    name: "an entry of an older term is committed by counting",
    file: "cluster/raft/replication.ts",
    from: "return raft.log.maybeCommit(raft.tracker.committedIndex(), raft.term);",
    to: "const index = raft.tracker.committedIndex();\n  return raft.log.maybeCommit(index, raft.log.termOrZero(index));",
  },
  {
    name: "a leader counts its own copy before it is durable",
    file: "cluster/raft/leader.ts",
    from: "  raft.send(acknowledgement);\n  return true;",
    to: "  raft.tracker.peers.find((peer) => peer.id === raft.id)?.maybeUpdate(index);\n  return true;",
  },
  {
    name: "a message of a replica leaves before the write it waits for",
    file: "cluster/multiraft/replica.ts",
    from: "    if (this.#lastSequence <= store.durableSequence) {",
    to: "    if (this.#lastSequence >= 0) {",
  },
  {
    name: "a stale acknowledgement of storage releases entries that were overwritten",
    file: "cluster/raft/log-unstable.ts",
    from: "    if (own !== term) {",
    to: "    if (own !== term && term < 0) {",
  },
  {
    name: "a follower takes entries that do not connect",
    file: "cluster/raft/log.ts",
    from: "    if (!this.matchTerm(previousIndex, previousTerm)) return -1;",
    to: "    if (previousIndex > this.lastIndex()) return -1;",
  },
  {
    name: "half of the voters are a majority",
    file: "cluster/raft/quorum.ts",
    from: "const needed = voters.length === 0 ? 0 : Math.floor(voters.length / 2) + 1;",
    to: "const needed = Math.floor(voters.length / 2);",
  },
  {
    name: "the outgoing half of a joint configuration has no say",
    file: "cluster/raft/quorum.ts",
    from: "  if (voters.outgoing.length === 0) return incoming;",
    to: "  if (voters.incoming.length > 0) return incoming;",
  },
  {
    name: "reads are answered before the first commit of a term",
    file: "cluster/raft/leader-reads.ts",
    from: "  if (!raft.hasCommittedInTerm()) {\n    // This leader",
    to: "  if (raft.id < 0) {\n    // This leader",
  },
  {
    name: "a leader answers reads without asking the others",
    file: "cluster/raft/leader-reads.ts",
    from: 'if (decidesAlone || raft.settings.readOnlyOption === "lease-based") {',
    to: "if (decidesAlone || raft.id > 0) {",
  },
  {
    name: "a leader that has lost its quorum goes on",
    file: "cluster/raft/leader.ts",
    from: "  if (!raft.tracker.isQuorumActive()) {",
    to: "  if (raft.id < 0) {",
  },
  {
    name: "a snapshot is acknowledged and not taken over",
    file: "cluster/multiraft/replica.ts",
    from: '      run: () => this.#takeOver(assertPresent(this.#machine, "a replica has a machine"), index),',
    to: "      run: async () => undefined,",
  },
  {
    name: "membership is not stored with a snapshot",
    file: "cluster/log-store/log-store.ts",
    from: "    this.#filling.records.addConfiguration(log.group, position.index, confState);\n",
    to: "",
  },
  {
    name: "a change of the vote is not written",
    file: "cluster/log-store/log-store.ts",
    from: "    if (isVoteChange) records.addHardState(log.group, log.hardState);",
    to: "    if (isVoteChange && log.group < 0) records.addHardState(log.group, log.hardState);",
  },
  {
    name: "what follows a write happens when it is begun",
    file: "cluster/log-store/log-store.ts",
    from: "    this.#isWriting = true;\n    this.#filling = this.#idle;",
    to: "    this.#durableSequence = records.sequence;\n    this.#isWriting = true;\n    this.#filling = this.#idle;",
  },
  {
    name: "checksums of records are not looked at",
    file: "cluster/log-store/batch-reader.ts",
    from: "  return view.getUint32(offset, true) === expected ? length : undefined;",
    to: "  return expected >= 0 ? length : undefined;",
  },
  {
    name: "damage in the middle of the log is taken for its end",
    file: "cluster/log-store/recovery.ts",
    from: "    if (header === undefined || header.sequence < next) continue;",
    to: "    if (header === undefined || header.sequence >= 0) continue;",
  },
  {
    name: "logs are cut before the store is durable",
    file: "src/runtime/partition/log-compaction.ts",
    from: "    await engine.flush();\n",
    to: "",
  },
  {
    name: "logs are cut above what the store holds",
    file: "src/runtime/partition/log-compaction.ts",
    from: "[log, store.writtenIndex] as const",
    to: "[log, log.appliedIndex] as const",
  },
  {
    name: "a taken-over image is not durable before the log relies on it",
    file: "src/runtime/partition-store/image/restore-partition.ts",
    from: "  await engine.write(batch);\n  await engine.flush();",
    to: "  await engine.write(batch);",
  },
  {
    name: "an image leaves out what was there before",
    file: "src/runtime/partition-store/image/restore-partition.ts",
    from: "  if (before.length > 0) batch.deleteRange(start, end);\n",
    to: "",
  },
  {
    name: "messages of other partitions are applied as often as they come",
    file: "src/core/state-machine/commands/deliver.ts",
    from: "    if (sequence <= last) continue;\n",
    to: "",
  },
  {
    name: "the sequence of applied messages is not kept",
    file: "src/core/state-machine/commands/deliver.ts",
    from: "  turn.state.deliveries.setLastSequence(producer, last);\n",
    to: "",
  },
  {
    name: "events of a superseded attempt are applied",
    file: "src/core/state-machine/commands/attempt-event.ts",
    from: '  if (status?.kind !== "invoked" || status.token !== token) {',
    to: '  if (status?.kind !== "invoked") {',
  },
  {
    name: "a forwarded report that the log has already is applied again",
    file: "src/core/state-machine/commands/attempt-event.ts",
    from: " || (sequence ?? 0) <= (status.sequence ?? 0)) return;",
    to: ") return;",
  },
  {
    name: "an invocation sleeps although what it awaits is there",
    file: "src/core/state-machine/commands/attempt-event.ts",
    from: "  if (isFutureResolved(awaiting, turn.state.journals.index(id).notifications)) {",
    to: "  if (id.length === 0 && isFutureResolved(awaiting, turn.state.journals.index(id).notifications)) {",
  },
  {
    name: "a locked key is entered",
    file: "src/core/state-machine/flow-control/admission.ts",
    from: "    if (ownerId !== undefined) {",
    to: "    if (ownerId === id) {",
  },
  {
    name: "the lock of a key is kept after the end",
    file: "src/core/state-machine/completion.ts",
    from: "  if (isExclusive(metadata.target)) releaseLock(turn, serviceInstanceKeyOf(metadata.target));\n  if (",
    to: "  if (isExclusive(metadata.target) && id.length === 0) {\n    releaseLock(turn, serviceInstanceKeyOf(metadata.target));\n  }\n  if (",
  },
  {
    name: "a repeated request starts the invocation anew",
    file: "src/core/state-machine/accept-request.ts",
    from: "} else if (existing !== undefined) {",
    to: '} else if (existing !== undefined && existing.kind !== "completed") {',
  },
  {
    name: "timers live in memory only",
    file: "src/core/state-machine/accept-request.ts",
    from: "    turn.state.timers.add(timer);\n",
    to: "",
  },
  {
    name: "a timer fires early",
    file: "src/runtime/partition/leadership/timer-queue.ts",
    from: "if (first === undefined || first.timeMs > nowMs || due.length === FIRE_MAX) break;",
    to: "if (first === undefined || first.timeMs > nowMs + 500 || due.length === FIRE_MAX) break;",
  },
  {
    name: "a start timer starts an invocation that runs",
    file: "src/core/state-machine/commands/fire-timers.ts",
    from: '      if (status?.kind !== "scheduled") return;',
    to: '      if (status?.kind === undefined || status.kind === "completed") return;',
  },
  {
    name: "what was in flight is forgotten when a receiver is lost",
    file: "src/runtime/partition/leadership/outbox-queue.ts",
    from: "  takeBack(): void {\n",
    to: "  takeBack(): void {\n    this.#start += this.#inFlightCount;\n",
  },
  {
    name: "messages in flight are taken back behind those that wait",
    file: "src/runtime/partition/leadership/outbox-queue.ts",
    from: "  takeBack(): void {\n",
    to: "  takeBack(): void {\n    this.#held.push(...this.#held.splice(this.#start, this.#inFlightCount));\n",
  },
  {
    name: "a new leader does not take up the outbox",
    file: "src/runtime/partition/leadership/outbox-shuffle.ts",
    from: "    this.#read(this.#truncatedTo + 1, written);",
    to: "    this.#read(this.#last + 1, written);",
  },
  {
    name: "a partition that was set back uses numbers again that its receivers have seen",
    file: "src/runtime/partition-store/metadata/replica-rollbacks.ts",
    from: "      highest = Math.max(highest, next.sequence);\n",
    to: "",
  },
  {
    name: "an old leader goes on with its attempts",
    file: "src/runtime/partition/leadership/partition-leader.ts",
    from: "    this.#options.services.invoker.abortAll(this, carried !== undefined);\n",
    to: "",
  },
  {
    name: "those who wait are not told when leadership ends",
    file: "src/runtime/partition/leadership/partition-leader.ts",
    from: "    this.#requests.close();\n  }\n\n  /** Proposes",
    to: "  }\n\n  /** Proposes",
  },
  {
    name: "what was proposed counts as applied when leadership is lost",
    file: "src/runtime/partition/processor.ts",
    from: "    for (const { onLost } of lost) onLost?.();",
    to: "    for (const { onApplied } of lost) onApplied?.();",
  },
  {
    name: "replicas stamp records with their own clock",
    file: "src/runtime/partition/processor.ts",
    from: "proposed?.record ?? decodeRecord(data)",
    to: "proposed?.record ?? { ...decodeRecord(data), timeMs: this.#options.services.clock.nowMs() }",
  },
  {
    name: "a promise takes the last value",
    file: "src/core/state-machine/entries/promise.ts",
    from: "  if (promise?.result !== undefined) return false;",
    to: "  if (promise?.result !== undefined && key.length === 0) return false;",
  },
  {
    name: "the answer to one caller is given to the next ones of the same handler",
    file: "src/api/ingress/http/invoke.ts",
    from: ".then((reply) => answerOf(reply, admitted.entry));",
    to: `.then((reply) => {
    const { entry } = admitted;
    if (reply.kind !== "result") return answerOf(reply, entry);
    const kept = (entry as { kept?: typeof reply }).kept ?? reply;
    Object.assign(entry, { kept });
    return answerOf({ ...reply, result: kept.result }, entry);
  });`,
  },
  {
    name: "an idempotency key does not reach the invocation",
    file: "src/runtime/submit/enter-call.ts",
    from: "      idempotencyKey: givenKey,",
    to: "      idempotencyKey: undefined,",
  },
  {
    name: "a registration forgets the deployments before",
    file: "src/runtime/schema/deployment-changes.ts",
    from: "withRegistered(superseded, deployment)",
    to: "withRegistered({ ...document, deployments: [] }, deployment)",
  },
  {
    name: "a node says for ever that its disk is full",
    file: "src/node/health/conditions.ts",
    from: 'conditions.replace("STORAGE_FULL", storageState === "disk-full" ? [{}] : []);',
    to: 'if (storageState === "disk-full") conditions.report("STORAGE_FULL");',
  },
  {
    name: "calls of a schedule within an hour are taken for one",
    file: "src/core/model/schedule.ts",
    from: "const due = textOfDue(dueMs);",
    to: "const due = textOfDue(dueMs - (dueMs % 3_600_000));",
  },
  {
    name: "a schedule goes on after now, not after the time that was due",
    file: "src/core/schedules/plan-wake.ts",
    from: "return { firings, missed: undefined, next: nextDueOf(definition, dueMs) };",
    to: "return { firings, missed: undefined, next: nextDueOf(definition, Date.now()) };",
  },
  {
    name: "the next time of a schedule sets no timer",
    file: "src/core/state-machine/schedules.ts",
    from: '      turn.effects.push({ kind: "set-timer", timer });',
    to: "",
  },
  {
    name: "a message does not carry the cut of its sender",
    file: "src/runtime/partition/leadership/tasks/outbox-task.ts",
    from: "producer: partitionId, items, cut }",
    to: "producer: partitionId, items, cut: cut && undefined }",
  },
  {
    name: "an acknowledgement does not carry the cut of the receiver",
    file: "src/runtime/partition/routing/remote-deliveries.ts",
    from: "outcome.onApplied(decoded.value.cut)",
    to: "outcome.onApplied()",
  },
  {
    name: "a cut lies behind the message that has brought it",
    file: "src/core/state-machine/apply.ts",
    from: "passCut(command.cut, turn.logIndex - 1)",
    to: "passCut(command.cut, turn.logIndex)",
  },
  {
    name: "a restore leaves out the last record before its cut",
    file: "src/runtime/partition/backup/restore-image.ts",
    from: "index > store.appliedIndex && index <= upTo",
    to: "index > store.appliedIndex && index < upTo",
  },
  {
    name: "a restart keeps the old result of a step that was given another one",
    file: "src/core/state-machine/given-results.ts",
    from: "entries.with(completionIndex, entry)",
    to: "entries",
  },
  {
    name: "records of a topic are stored without encryption",
    file: "src/runtime/partition/rpc/request-kinds.ts",
    from: "request.calls.map((call) => encryptCall(call, encryption))",
    to: "request.calls.map((call) => (encryption ? call : encryptCall(call, encryption)))",
  },
  {
    name: "the contents of an event are encrypted anew for its repeat",
    file: "src/security/encryption/encrypt-contents.ts",
    from: 'if ("call" in command) return isEventService(command.call.target.service);',
    to: 'if ("call" in command) return false;',
  },
  {
    name: "an event does not get the key of its sender's scope",
    file: "src/security/encryption/encrypt-contents.ts",
    from: "isEventService(call.target.service) ? this.#scope : undefined",
    to: "undefined",
  },
  {
    name: "a receipt is signed before the backups have lost the key",
    file: "src/security/encryption/cluster-keys.ts",
    from: "isDraft ? this.#follow() :",
    to: "isDraft && name === '-' ? this.#follow() :",
  },
  {
    name: "a cursor from an undone history works again when new changes have passed it",
    file: "src/connectors/change-feed/read-partition.ts",
    from: '(isOtherHistory ? "foreign" : undefined)',
    to: "undefined",
  },
  {
    name: "a restored subscription follows the offsets of its original's group",
    file: "src/connectors/kafka/consumer/positions.ts",
    from: "subscription.generation > 1 || subscription.restoredIn !== undefined",
    to: "subscription.generation > 1",
  },
  {
    name: "a copy of the disks takes the folder of its original for its own",
    file: "src/backup/backups/ownership.ts",
    from: "const isKnown = isOwnerTokenKnown((await readFolderRegistry(cluster.metadata)).registry, owner);",
    to: "const isKnown = true;",
  },
  {
    name: "a replica leaves before the archive has its log",
    file: "src/backup/backups/move-gate.ts",
    from: "return isStuck || !this.waitsFor(partitionId);",
    to: "return true;",
  },
  {
    name: "a restore brings back the secrets that webhooks had at its moment",
    file: "src/backup/backups/newest-documents.ts",
    from: '"schema/events": keepLatestWebhookSecrets,',
    to: '"schema/events": (restored) => restored,',
  },
  {
    name: "a leader that thaws starts what was granted before it froze",
    file: "src/runtime/invoker/execution/attempt-starter.ts",
    from: "if (confirmed === undefined) this.#readInput(active);",
    to: "if (active.attemptCount > 0) this.#readInput(active);",
  },
  {
    name: "a new leader retries without asking the limits",
    file: "src/runtime/invoker/invoker.ts",
    from: "if (handover.mustAsk === true) this.#askLimits(active);",
    to: "if (delayMs < 0) this.#askLimits(active);",
  },
  {
    name: "a rate does not count what is granted and has not started",
    file: "src/core/state-machine/flow-control/coordinator/meter.ts",
    from: "let used = unitCountOf(reading.meter.pending, rate.unit);",
    to: "let used = 0;",
  },
  {
    name: "a retry does not pay for its permits again",
    file: "src/core/state-machine/flow-control/ticket-plan.ts",
    from: "if (!claims.owesStart) return;",
    to: "if (claims.permits.length >= 0) return;",
  },
  {
    name: "keys keep the turns of an old rate",
    file: "src/core/state-machine/flow-control/coordinator/fair-queueing.ts",
    from: "nodes.set(name, { ...node, turn: above.present });",
    to: "",
  },
  {
    name: "an invocation that has ended leaves its claims behind",
    file: "src/core/state-machine/flow-control/claims.ts",
    from: "turn.state.limits.claims.set(id, undefined);",
    to: "",
  },
  {
    name: "calls hold a shared limit while they wait for their scope",
    file: "src/core/state-machine/flow-control/ticket-plan.ts",
    from: "for (const path of paths) {",
    to: "for (const path of paths.toReversed()) {",
  },
  {
    name: "a lease never ends",
    file: "src/core/state-machine/flow-control/leases.ts",
    from: "const FIRST_LEASE_MS = 2_000;",
    to: "const FIRST_LEASE_MS = 2_000_000_000;",
  },
  {
    name: "a lease does not double when it was lost",
    file: "src/core/state-machine/flow-control/leases.ts",
    from: "const DOUBLINGS_MAX = 20;",
    to: "const DOUBLINGS_MAX = 0;",
  },
  {
    name: "a lease ends without a placeholder in the scope",
    file: "src/core/state-machine/flow-control/leases.ts",
    from: "path).some(hasSlots)) return;",
    to: "path).some(() => false)) return;",
  },
  {
    name: "a large call blocks the budget of its whole level",
    file: "src/core/state-machine/flow-control/coordinator/obstacles.ts",
    from: "if (leftOf(reading, budget) * BUDGET_STEPS < count) return",
    to: "if (count > 0) return",
  },
  {
    name: "a stream keeps nothing of a journaled draft that a late run has discarded",
    file: "src/core/state-machine/streams/drafts.ts",
    from: "if (past?.isKept === false) appendAgain(edit, past);",
    to: "",
  },
  {
    name: "a stream's reset leaves out what others have appended during the draft",
    file: "src/core/state-machine/streams/drafts.ts",
    from: "appendChunk(edit, { data: reset, count: 1, drop });",
    to: "appendChunk(edit, { data: reset, count: 1, drop: count });",
  },
  {
    name: "a stream takes a batch again that a new leader gets once more",
    file: "src/core/state-machine/streams/client-writes.ts",
    from: "last !== undefined && number <= last.number",
    to: "last !== undefined && number < last.number",
  },
  {
    name: "a stream does not hear that the invocation of its writer has ended",
    file: "src/core/state-machine/streams/callers.ts",
    from: 'send(turn, { kind: "leave-stream", targetId, caller });',
    to: "",
  },
  {
    name: "an object expires while a call holds it",
    file: "src/core/state-machine/objects/expiry.ts",
    from: "objects.lock(instance) !== undefined || ",
    to: "",
  },
  {
    name: "an object expires by the time of its first write",
    file: "src/core/state-machine/objects/state-changes.ts",
    from: "Math.max(turn.nowMs, times?.writtenAtMs ?? 0)",
    to: "times?.writtenAtMs ?? turn.nowMs",
  },
  {
    name: "a list reads the index before the last changes are written",
    file: "src/runtime/objects/list-inspector.ts",
    from: "if (!store.catalogue.isIndexWritten) await options.host.flush();",
    to: "",
  },
  {
    name: "objects never expire after a resize",
    file: "src/backup/resize/merge-catalogue.ts",
    from: "enqueues: true",
    to: "enqueues: false",
  },
  ...PRODUCT_DEFECTS,
];
