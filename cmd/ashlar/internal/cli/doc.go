// Package cli is the command line of ashlar. commands.go has the list of all commands, and
// [Main] runs the one that was asked for. `ashlar put` is in put.go. A large subcommand
// has a file of its own: `ashlar node drain` is in node_drain.go.
//
// A command reads its flags, sends requests through the SDK or starts a server, and
// prints the response. Commands share some files: connect.go connects to the cluster,
// text.go turns values into text, server.go runs a server until it ends. Larger parts
// have packages: transfer copies folders, bench measures.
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
//   - A node is "drained" only if the log says so: no copy on the node is counted, and the
//     node has no delete left to carry out.
package cli
