// Package meta sends the SDK's requests to the metaservers.
//
// A [Group] knows some addresses. It sends each request to the server that responded last,
// follows not-leader responses, and retries with exponential backoff and jitter until the
// caller's context or a named time limit ends ([DefaultRetryTimeout]). A server that let an
// attempt time out is tried last until it responds again. An attempt at a server that is only slow
// stays open (watch.go).
//
// Commits and lookups that are made at the same moment travel as one request (Config.Batch).
//
// The reads of one S3 request prove leadership once (proof.go), and go to the nearest voter if the leader is far away
// (near.go).
//
// Reads may be repeated freely. A change carries a client session and a sequence number, and every retry repeats both,
// so the metaservers run it at most once.
//
// Invariants, by name:
//
//   - Exactly once. A change whose outcome is unknown is never sent under another session
//     or sequence number. If its session has expired, the caller gets unknown-outcome.
//     Only a change that certainly never ran (every attempt was refused or never left
//     this process) moves on to a new session.
//   - Window. A session has at most protocol.SessionWindow sequence numbers between the
//     lowest pending one and the next. A group has at most MaxSessions sessions.
//     Further callers wait.
//   - Idle. A client session whose last request reported a running upload is closed soon after the last upload ends. So
//     an idle client never delays garbage collection of old block records (Reap).
//   - Seen. The highest metadata version in any response is remembered and never decreases. Uploaded blocks are stamped
//     with it, and reads with session consistency require at least this version.
package meta
