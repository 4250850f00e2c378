// Package installation describes an `ashlar server` from its files, for `ashlar doctor` when the server cannot say
// what is wrong: it is stopped, has failed, or is still opening its disks.
//
// A server leaves a copy of its record and a description of its last [Start] in the user's configuration folder. [List]
// and [Find] read only those. [Installation.Inspect] also looks at the disks, and returns the facts for package diagnosis.
//
// An inspection changes no content, gives up on a disk that hangs, and keeps no starting server from its disks.
package installation
