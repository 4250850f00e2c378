// Package advice has the table of findings: everything that Ashlar can report as wrong, with its cause and remedy.
// The log, `ashlar status`, `ashlar doctor`, the console and the manual all take their advice from here.
//
// Whoever observes a fault picks its [Kind] from the table and calls [Kind.New] with the steps that fit the
// evidence. Whoever prints the finding first calls [Place.Complete], which turns each step into a command that works
// for the reader: with the reader's login, as the owner of the folders, through systemd or in a container.
//
// The table is split by topic into the files table_*.go.
//
// Invariants:
//
//   - A code keeps its meaning; new codes may be added. No finding is made outside this package.
//   - A symptom names its cause, follows it in the list, and has no symptoms of its own.
//   - A command has no placeholder but TOKEN, which stands for the join token that an earlier step has printed.
//     If an argument is the operator's choice, the step has only a text.
//   - A step that can lose data is never the first one, and its kind says so in the manual.
//   - Names that users have chosen are quoted in commands, and never interpreted by the shell.
package advice
