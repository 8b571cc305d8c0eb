import { z } from "zod";
import type { ContractService } from "#api/contracts/index";
import type { ContractMethodReport, ContractReport } from "#core/api-types/operators";
import { queryBooleanSchema } from "../request-body.ts";
import { createRouteBuilder } from "../route.ts";

export interface ContractServices {
  readonly contracts: ContractService;
}

const route = createRouteBuilder<ContractServices>();

const PATH = "/stet/contracts/{service}";
const about = { subject: "services", tag: "contract" } as const;

/**
 * Parses a comma-separated list of the protobuf request fields that hold the key of the called
 * object or workflow.
 */
const keysSchema = z
  .string()
  .optional()
  .transform((text) => text?.split(",").map((key) => key.trim()))
  .describe("Request fields with the key: order_id, order.id, or GetOrder:order.id for one method");

const putContract = route({
  ...about,
  method: "PUT",
  path: PATH,
  operationId: "put_contract",
  access: "change",
  summary: "Set the messages that a service has for gRPC clients, from a FileDescriptorSet",
  query: z.object({
    protobuf_service: z
      .string()
      .optional()
      .describe("Full name of the protobuf service, if it is not the only one with this name"),
    key: keysSchema,
    force: queryBooleanSchema().describe("Also if clients of the present contract will fail"),
    dry_run: queryBooleanSchema().describe("Only tell whether it could be set"),
  }),
  takes: "bytes",
  replies: { 200: "The contract, as it is, or would be" },
  errors: [400, 409, 413],
  bodySize: "payloads",
  dryRun: { in: "query", as: "dry_run" },
  records: ({ query }) => ({ protobuf_service: query.protobuf_service, force: query.force }),

  async handle({ params, query, body }, { contracts }) {
    const request = {
      service: params["service"] ?? "",
      protobufService: query.protobuf_service,
      keys: query.key,
      descriptorSet: body,
      isForced: query.force === true,
    };
    return {
      status: 200,
      json: contractBody(await contracts.set(request, query.dry_run === true)),
    };
  },
});

const getContract = route({
  ...about,
  method: "GET",
  path: PATH,
  operationId: "get_contract",
  access: "read",
  summary: "Get the contract of a service",
  replies: { 200: "The contract, and the handlers behind its methods" },
  errors: [404],
  records: "nothing",

  async handle({ params }, { contracts }) {
    return { status: 200, json: contractBody(await contracts.show(params["service"] ?? "")) };
  },
});

const deleteContract = route({
  ...about,
  method: "DELETE",
  path: PATH,
  operationId: "delete_contract",
  access: "change",
  summary: "Remove the contract of a service",
  replies: { 204: "gRPC clients of the contract are refused; the service itself stays" },
  errors: [404],
  records: "path",

  async handle({ params }, { contracts }) {
    await contracts.remove(params["service"] ?? "");
    return { status: 204 };
  },
});

const listContracts = route({
  ...about,
  method: "GET",
  path: "/stet/contracts",
  operationId: "list_contracts",
  access: "read",
  summary: "List all contracts",
  replies: { 200: "The contracts, in the order of their services" },
  records: "nothing",

  async handle(_request, { contracts }) {
    return { status: 200, json: { contracts: (await contracts.list()).map(contractBody) } };
  },
});

export const contractRoutes = [listContracts, getContract, putContract, deleteContract];

function contractBody(report: ContractReport): Readonly<Record<string, unknown>> {
  return {
    service: report.service,
    protobuf_service: report.protobufService,
    revision: report.revision,
    updated_at: new Date(report.updatedAtMs).toISOString(),
    methods: report.methods.map(methodBody),
    remarks: report.remarks,
  };
}

function methodBody(method: ContractMethodReport): Readonly<Record<string, unknown>> {
  return {
    name: method.name,
    handler: method.handler ?? null,
    input: method.input,
    output: method.output,
    key: method.key ?? null,
    streaming: method.isStreaming,
  };
}
