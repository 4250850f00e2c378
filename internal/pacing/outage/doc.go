// Package outage decides what a long-running command does when a step fails.
//
// A command works with one or two sides: the cluster, and perhaps another S3 store. [Run] gives it a context in which
// each side may be away for a limited time. [Budget.Do] runs one step. After a failure it finds out whether the side is
// away, or only this item fails. The SDK's metadata requests and all requests of package remote go through a Budget by
// themselves. So a command wraps only its transfers of content to and from the cluster, which it alone can restart.
//
// Invariants:
//
//   - An outage is never the failure of an item. The step waits, so its worker takes no new item. If the side stays
//     away, the context of the whole run is canceled.
//   - Budgets do not multiply. An error that has used up its attempts is [Permanent] for every outer layer.
//   - A write with an unknown outcome is repeated only after a look at what the side has, in [Budget.DoWrite].
//   - Time decides only when to stop, never what is safe.
package outage
