// Package health records in the log which blockservers work, as the leader observes it. A
// node that has not responded for a while is down. A node that has not responded for long is
// away, and its blocks are re-replicated on other nodes. When a node responds again, it is up.
// One that keeps coming back for seconds counts as silent for long.
// A draining node with nothing left on it is drained. If the settings say so, a joining
// node is added to the layout. An empty node whose address a new one has taken is removed.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// [Decide] makes the decision from the nodes' rows, from how long each node has been unreachable by this leader's
// timers, and from the settings. [Loop] reads the state, calls Decide and proposes the result. Each proposal carries
// the state and incarnation that it was decided on, and apply checks them. So a late proposal, or one of a second
// leader, does not undo a newer change.
//
// The loop also measures how fast jobs progress (pace.go). In each round it notes how much
// the state says is left of them. [Jobs] lists the jobs.
//
// Invariants:
//
//   - Clocks only decide when a change is proposed. Downtime is measured by a local timer. For a node that is down, a
//     new leader starts it from the time in the log, so a wrong clock can hasten or delay a repair, and nothing else.
//   - A node's blocks are re-replicated on other nodes only while at least as many other nodes
//     are up and respond as a block has copies, or if its successor responds. So a leader that
//     is cut off from most nodes moves nothing.
//   - A Loop belongs to one leadership and ends with it.
package health
