import type { Operation, OperationPort, OperationSubject } from "#base/operation";
import { ROLE_NAMES, type Role } from "#core/model/security/role-names";

/** The permissions of a role. */
interface RoleDefinition {
  /** A description for users. */
  readonly text: string;
  /** Whether the role sees payloads: the inputs, state and results of handlers. */
  readonly seesPayloads: boolean;
  readonly changes: readonly OperationSubject[] | "everything";
  /** The only areas of the API that the role may read. If omitted, it is not restricted by area. */
  readonly reads?: readonly OperationSubject[];
  /** The only port on which the role is valid. If omitted, it is valid on all ports. */
  readonly port?: OperationPort;
  /** The names of the only operations that the role may use. A new one is refused until listed. */
  readonly only?: readonly string[];
}

/** The permissions of all roles. This table is their only definition. */
export const ROLES = {
  reader: { text: "see everything but payloads", seesPayloads: false, changes: [] },
  operator: {
    text: "see everything; cancel, pause, resume and restart invocations, set limits, save views",
    seesPayloads: true,
    changes: ["invocations", "rules", "board"],
  },
  deployer: {
    text: "see everything but payloads; change deployments, services, schedules and subscriptions",
    seesPayloads: false,
    changes: ["deployments", "services", "schedules"],
  },
  caller: {
    text: "for backends: call handlers, and do all that concerns calls on the ingress",
    seesPayloads: true,
    changes: ["calls", "invocations", "state"],
    port: "ingress",
  },
  "end-user": {
    text: "call public handlers, get and cancel those calls, read lists, streams and budgets",
    seesPayloads: false,
    changes: [],
    port: "ingress",
    only: [
      "call",
      "attach",
      "output",
      "status",
      "cancel",
      "find_objects",
      "read_stream",
      "read_budgets",
      "health",
    ],
  },
  metrics: {
    text: "get the metrics of nodes",
    seesPayloads: false,
    changes: [],
    reads: ["metrics", "server"],
    port: "node",
  },
  admin: { text: "everything", seesPayloads: true, changes: "everything" },
} as const satisfies Readonly<Record<Role, RoleDefinition>>;

/** Whether any of the roles may use an operation. */
export function mayUseOperation(roles: readonly Role[], operation: Operation): boolean {
  const { port, access, subject, withholdsPayloads } = operation;
  return roles.some((role) => {
    const definition: RoleDefinition = ROLES[role];
    const { changes, port: onlyPort = port } = definition;
    if (port !== onlyPort || definition.reads?.includes(subject) === false) return false;
    if (definition.only !== undefined) return definition.only.includes(operation.name);
    if (changes === "everything") return true;
    if (subject === "audit") return false;
    // Deny the change feed to a role that is limited to one port (`caller`). It may see only the
    // results of calls that it can name, and no state.
    if (subject === "changes" && definition.port !== undefined) return false;
    if (access === "read" || withholdsPayloads === true) return true;
    // A role that may change an area of the API may also read all of it, including payloads.
    if (changes.includes(subject)) return true;
    // Permission to see payloads is not enough for operations with the subject `everything`, which
    // includes secrets.
    return access === "read-payloads" && definition.seesPayloads && subject !== "everything";
  });
}

/** Whether any of the roles sees payloads: the inputs, state and results of handlers. */
export function seesPayloads(roles: readonly Role[]): boolean {
  return roles.some((role) => ROLES[role].seesPayloads);
}

/** Whether any of the roles sees everything, including the audit log. */
export function seesEverything(roles: readonly Role[]): boolean {
  return roles.some((role) => ROLES[role].changes === "everything");
}

/** Returns the roles that may use an operation, for the message of a refusal. */
export function rolesAllowing(operation: Operation): readonly Role[] {
  return ROLE_NAMES.filter((role) => mayUseOperation([role], operation));
}
