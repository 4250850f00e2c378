// Package machines gives the servers of a test separate networks and small disks, as if
// each ran on its own machine. The networks are joined by a bridge, so that a test can
// cut any pair in either direction. A disk can be filled. A Drive can also hang, turn read-only
// or die, and be the volume of a container. A Resolver can be slow or silent, and a Clock can be wrong.
// A WAN puts machines at distant sites.
//
// It uses Linux namespaces. [Main] runs the test process again inside new network and
// mount namespaces. The names of the machines' namespaces and the mounts of their disks
// exist only there, so the kernel removes everything when the test process ends, however
// it ends. The test process is on the bridge and reaches every machine.
//
// This needs root and some tools. Without them, Main runs the tests normally, and
// [Missing] says why there are no machines.
//
// Invariants, by name:
//
//   - Own namespaces: nothing outside the namespaces of Main is changed.
//   - No leftovers: no part of a machine outlives the test process.
package machines
