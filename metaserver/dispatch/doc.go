// Package dispatch does the work that only the leader does, apart from serving requests.
// It has blocks copied, verified and deleted as the state requires.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// When a replica becomes leader, [Dispatcher.Run] starts with an empty memory. When it
// loses leadership, that memory is dropped. Nothing is queued here. Each loop reads the
// state, asks a pure function what to do, sends or proposes that, and reads the state
// again. So nothing is lost if a leader dies in the middle. Two leaders that do the same
// work do no harm: each command carries the facts that it was decided on, and apply checks
// them.
//
// The loops, one file each:
//
//   - unreference takes back the references of deleted or replaced objects, which were deleted or
//     replaced. Its commands have a bounded size (reclamation.md, Unreference). It runs
//     when a commit may have deleted or replaced an object, and on a slow tick.
//   - trash deletes objects from the trash for good when their time has passed.
//   - lifecycle walks the buckets that have lifecycle rules, and proposes what has expired. It
//     rests between walks, and waits like deleteprefix.
//   - time writes the time that has passed into the log while something waits for it.
//   - deleteprefix deletes all objects with a prefix, step by step, at the pace of the
//     settings. It waits while the references of too many deleted objects are still to be
//     taken back.
//   - copyprefix copies or moves all objects with a prefix in the same way. A job that waits
//     for more copies of blocks is tried again when the leader has made some, and on a
//     slow tick.
//   - pings asks every blockserver whether it responds. The result is shown to clients and
//     never written to the log.
//   - sessions closes sessions that were idle for some of the leader's own rounds.
//   - crowd ends unused and idle sessions earlier when almost as many are open as allowed,
//     so that one client cannot keep others from writing.
//   - digests marks the running digest now and then, and makes all replicas compare their
//     digests with the majority's.
//   - levels raises the feature level once every metaserver announces it.
//   - rounds asks package schedule for a plan and sends each node its orders (send.go). It
//     turns the responses into commands, and proposes these and the plan's own commands. A
//     round begins when something has happened, when postponed work is due, or on a tick.
//     Only some rounds look at new and spent stripes (codingpace.go), or take a step over
//     the block records (recordsteps.go).
//   - risks counts the blocks with too few copies on nodes that respond, while some node is
//     silent or lacks a disk.
//   - walks reads every node's inventory, page by page. While a node is suspect, it reads
//     at once and without pauses. When every copy that the records count on that node was
//     confirmed, the node's copies are trusted again.
//     One pass over the records serves all nodes (passes.go).
//
// Lifecycle rules, conversions, backups and orders give way to users (yield.go).
// [Backups] tells the code that backs the metadata up when garbage waits for it.
// Package nodememory holds what a leader remembers of the nodes.
//
// Invariants:
//
//   - Memory ends with leadership.
//   - Clocks only decide when to try. Apply checks every proposal against replicated state.
//   - A slow node delays no other one: each has at most one ping, one batch of orders and
//     one walk in progress.
//   - The leader forgets an order when its batch ends without a response, and a while after
//     its response. If the state still requires the order, it is planned and sent again. Only
//     the log says that something is done.
//   - While the metadata knows that it was rolled back, nothing is planned, sent or
//     proposed until an operator starts a generation. The server's log says so once.
//   - A response or a page counts only if it comes from the node that was asked.
package dispatch
