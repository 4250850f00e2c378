// Package notify tells the operator when a finding begins, lasts or ends: by HTTP POST, or through a command.
//
// A [Notifier] polls the findings of one server, so it needs no quorum. Each receiver has a goroutine and a ledger of
// what it was told. There is no queue: a message is the difference between the ledger and the findings, so a retry
// carries the latest state. The ledger is saved, so a restart repeats nothing.
//
// Invariants, by name:
//   - No false relief: a finding ends only while a leader responds.
//   - One cause, one message: a symptom is listed below its cause, and begins and ends with it.
//   - No flood: one message has all changes, a finding that returns ends later each time, and each receiver has a rate
//     limit. Machines take turns for the findings of the whole cluster; see [Rank].
//   - Text stays text: a finding's text never reaches a header, an argument, or the start of a line.
//   - Secrets stay out: errors name only a receiver's host or program.
package notify
