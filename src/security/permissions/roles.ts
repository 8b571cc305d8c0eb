import type { Operation, OperationPort, Subject } from "#base/operation";
import { ROLE_NAMES, type Role } from "#core/model/role-names";

/** What a token lets its owner do. */
interface RoleFacts {
  /** For people. */
  readonly text: string;
  /** Also sees what handlers take, keep and return. */
  readonly seesPayloads: boolean;
  readonly changes: readonly Subject[] | "everything";
  /** The only subjects that it reads; left out if it reads all. */
  readonly reads?: readonly Subject[];
  /** The only port for it; left out if it holds for all. */
  readonly port?: OperationPort;
}

/** The one table of who may do what. */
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
    text: "call handlers over the ingress, and everything that concerns these calls there",
    seesPayloads: true,
    changes: ["calls", "invocations", "state"],
    port: "ingress",
  },
  metrics: {
    text: "get the metrics of nodes",
    seesPayloads: false,
    changes: [],
    reads: ["metrics", "server"],
    port: "node",
  },
  admin: { text: "everything", seesPayloads: true, changes: "everything" },
} as const satisfies Readonly<Record<Role, RoleFacts>>;

/** Whether one of the roles may ask for an operation. */
export function mayUse(roles: readonly Role[], operation: Operation): boolean {
  const { port, access, subject, withholdsPayloads } = operation;
  return roles.some((role) => {
    const facts: RoleFacts = ROLES[role];
    const { changes, port: onlyPort = port } = facts;
    if (port !== onlyPort || facts.reads?.includes(subject) === false) return false;
    if (changes === "everything") return true;
    if (subject === "audit") return false;
    // A caller sees results of calls that it can name, and no state.
    if (subject === "changes" && facts.port !== undefined) return false;
    if (access === "read" || withholdsPayloads === true) return true;
    // Who may change something sees all of it.
    if (changes.includes(subject)) return true;
    // Secrets are in everything.
    return access === "read-payloads" && facts.seesPayloads && subject !== "everything";
  });
}

/** Whether one of the roles sees what handlers take, keep and return. */
export function seesPayloads(roles: readonly Role[]): boolean {
  return roles.some((role) => ROLES[role].seesPayloads);
}

/** Whether one of the roles sees all there is, the audit log included. */
export function seesEverything(roles: readonly Role[]): boolean {
  return roles.some((role) => ROLES[role].changes === "everything");
}

/** The roles that may, for people whom an operation was refused. */
export function rolesFor(operation: Operation): readonly Role[] {
  return ROLE_NAMES.filter((role) => mayUse([role], operation));
}
