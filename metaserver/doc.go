// Package metaserver runs one metaserver: a member of the Raft group that holds the
// cluster's metadata. It connects the packages below it, and it starts or joins a cluster.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// A metaserver has a data folder. The identity file in it names the cluster and this server
// by random ids. A server that starts on a wiped folder is a new server, with a new id.
// With Config.Bootstrap, an empty folder becomes the only voter of a new cluster. With
// Config.Join, the server asks any member for the cluster's id, and then asks the leader to
// add it. If the process ends before that is complete, the next start continues. When it is
// complete, the identity file says so, and neither setting is needed any more. From then
// on, an empty log means that data was lost.
//
// There are three ports: the client port (package api, over protocol/rpc), the Raft port
// (package replica) and the admin port (package api/admin). While this server is the
// leader, package dispatch does the leader's work. Package credentials keeps the
// certificate authority and the other secrets. [Start] returns when the ports are open
// and the replica runs. [Server.Ready] is closed when this server has its role, the log has
// its addresses, and a leader is known. [Server.Close] completes running requests, hands
// leadership over and closes everything in order. After a failed metadata write the server
// cannot continue, and [Server.Wait] returns the error: only main ends the process.
//
// [Run] rebuilds a server whose metadata is damaged from the other members (selfrepair.go).
//
// A server with Config.Machine votes only if the leader decides so (package replica/suffrage).
// [WantedInZones] says how many such servers a machine should run. One that is no longer needed ends
// with [ErrRemoved].
//
// Invariants, by name:
//   - One identity, one log: a server that had joined or started a cluster is refused if
//     its log is missing. So is a folder with files but without an identity.
//   - No second cluster: Bootstrap is refused where members of an existing cluster still connect to the Raft port.
//   - Loopback or insecure: without TLS, a port that other machines can reach is opened
//     only if the configuration says Insecure.
package metaserver
