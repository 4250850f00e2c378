// Package load counts and traces the requests of S3 gateways, for `ashlar top` and `ashlar trace`.
//
// Each gateway has a [Recorder], and sends its counts to the leader every second. The response lists the running
// traces, whose lines go into the following reports. The leader's [Collector] adds up the last five seconds, and queues
// the lines until an operator fetches them. Nothing is stored, so a new leader starts empty.
//
// Invariants: a request never waits for a report. Every table and queue has a limit. The counts of an evicted row
// are added to the row "(others)". Dropped trace lines are counted.
package load
