// Package api serves requests on a metaserver's client port. It turns a request into a
// command for the log or into a read of the state. The table in endpoints.go lists every
// path with its handler, the roles and keys that may use it, and its checks.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// Each request is checked completely before anything is proposed: request_intent.go refuses one
// that cannot be what its sender intends, state.Validate checks commands (and apply checks them again),
// and request_check.go checks reads. So whatever reaches the log is well formed and within every
// limit. This package also does what the state machine must not do: it puts the wall
// clock's time into the command, draws random ids of sessions and uploads, and notes the
// request id for the audit. Keys, join tokens, locks and lifecycle rules use that clock together
// with the time that the log counts.
// The package then proposes the command. If the result has an
// error kind, the response is a [protocol.Error] of that kind. A read gets a view of the
// state that is as fresh as it asked for, and passes it to a pure function of package
// state.
//
// A follower refuses writes and linearizable reads with not-leader and the leader's
// client address, which it takes from the members in the log. If no leader is known, it
// responds with unavailable.
//
// Invariants by name:
//
// Checked first. No command is proposed for a request that can never succeed, and
// none above protocol.MaxEntrySize.
//
// Decided by the log. Responses depend only on the replicated state, except for ping results, the reports of gateways,
// and the count of bad copies that readers have reported. The protocol marks these as local observations.
//
// Retries are the caller's job. If the outcome of a proposal is unknown, the response
// says so. The caller can repeat the request safely only with the same client session and sequence number.
package api
