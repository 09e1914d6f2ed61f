// Package fleet keeps track of the datanodes, chooses nodes for new containers, and sends orders to
// datanodes.
//
// View holds what heartbeats report: health, free space and containers. It is not in the metadata. Every om
// keeps one, so a new leader has it already. Registry and Orders belong to the leader, which creates
// them for each term.
package fleet
