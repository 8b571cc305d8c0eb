const MIB = 1024 * 1024;

/**
 * The hard limit in bytes on a request, result, step or state, whatever the configuration. A log
 * record holds a handler's output twice and must fit into one message between nodes, and memory
 * must hold several copies of such a message.
 */
export const MESSAGE_BYTES_MAX: number = 120 * MIB;

/** Bytes allowed for a message's ids, headers and target, in addition to its payload. */
const ENVELOPE_BYTES_MAX = 8 * MIB;

/** The most bytes of one RPC request or reply between nodes. Larger ones are refused. */
export const NODE_RPC_BYTES_MAX: number = MESSAGE_BYTES_MAX + ENVELOPE_BYTES_MAX;

/**
 * The size limit of one message on a stream between nodes. It is large enough for the largest log
 * record.
 */
export const STREAM_MESSAGE_BYTES_MAX: number = 2 * NODE_RPC_BYTES_MAX;
