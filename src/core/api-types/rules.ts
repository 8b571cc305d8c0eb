/** A rule's limits other than concurrency, in the form that `PUT /limits/rules` accepts. */
export type { FlowChanges, FlowField, FlowSettings } from "#core/model/flow/flow-settings";
