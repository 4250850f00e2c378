// Package cli is the command line of ashlar. commands.go lists all commands, and [Main]
// runs the requested one. The commands are in the packages serve, object, bucket, access
// and cluster, which share code only through cmdutil. `ashlar put` is in object/put.go. A
// large subcommand has its own file: `ashlar node drain` is in cluster/node_drain.go.
// Tests that run the whole command tree are in this package.
//
// A command reads its flags, sends requests through the SDK or starts a server, and
// prints the response. The work itself is in the layers of cmd/internal.
//
// Invariants:
//   - Results go to standard output, and nothing else does.
//   - Every command understands -o json. A field keeps its name and unit forever; new
//     fields may be added.
//   - A command that a signal stopped exits with app.ExitCanceled and leaves no incomplete
//     file. For servers, a signal is the normal way to stop: they exit with 0.
//   - A command that cannot be undone needs a flag such as --yes or --accept-loss. Without
//     the flag, it explains the consequences and changes nothing.
//   - No command decides what may be deleted. Only the Raft log does.
//   - A node is reported as "drained" only if the Raft log says so: none of its block copies counts toward redundancy,
//     and it has no pending deletes.
package cli
