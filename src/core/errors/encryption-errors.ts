import { defineErrors } from "./error-definition.ts";

/** Errors of encrypted data and its keys. */
export const ENCRYPTION_ERRORS = defineErrors({
  KEY_DESTROYED: {
    status: 410,
    grpc: "FAILED_PRECONDITION",
    meaning: "The key of the scope was destroyed, and with it all its data",
    advice: "Use another scope: this one takes no calls any more",
  },
  KEYS_UNKNOWN: {
    status: 503,
    meaning: "The node does not know the keys of encrypted data yet",
    advice:
      "Try again after a moment; if it lasts, stet cluster health shows which nodes are missing",
  },
  SEALED_DATA_DAMAGED: {
    status: 500,
    grpc: "DATA_LOSS",
    meaning: "Encrypted data cannot be read, though its key is there",
    advice: "Check the disks of the nodes; stet partitions verify finds replicas that differ",
  },
  KEYS_NOT_CHANGED: {
    status: 409,
    meaning: "The keys of the cluster could not be changed",
    advice: "Do what the message says, and try again",
  },
});
