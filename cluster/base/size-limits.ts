const MIB = 1024 * 1024;

/**
 * The largest request, result, step or state that a node accepts, in bytes, regardless of its
 * configuration. The log record holds an output twice and must fit into one message between nodes,
 * and memory must hold several copies of such a message.
 */
export const MESSAGE_BYTES_MAX: number = 120 * MIB;

/** Space for the data that surrounds a message: ids, headers, the target. */
const ENVELOPE_BYTES_MAX = 8 * MIB;

/** The most bytes of one RPC request or reply between nodes. Larger ones are refused. */
export const NODE_RPC_BYTES_MAX: number = MESSAGE_BYTES_MAX + ENVELOPE_BYTES_MAX;

/** Bytes of the largest message on a stream between nodes: one record of the log. */
export const STREAM_MESSAGE_BYTES_MAX: number = 2 * NODE_RPC_BYTES_MAX;
