// Package ports lays out the TCP ports of `ashlar server`, and probes them.
//
// Every port of a machine is its base port plus an offset. Clients, other machines and firewalls rely on the offsets,
// so they never change.
package ports

import (
	"cmp"
	"net"
	"strconv"

	"github.com/ashlar/ashlar/protocol"
)

// The offsets from the base port.
const (
	// Client, Raft and Admin are those of the first metaserver. Each further one has the next port.
	Client, Raft, Admin = 0, 10, 30
	// nearBlocks has room for the blockservers of nearDisks disks. Further disks use farBlocks, above all other ports.
	nearBlocks, farBlocks = 20, 100
	nearDisks             = Admin - nearBlocks
	// Peer is that of peer discovery, which is open only with --peers.
	Peer = 70
	// S3 is that of the S3 gateway.
	S3 = 80
	// Console is that of the web console.
	Console = 90
)

const (
	// DefaultBase gives the first server of each role the same port as a standalone server.
	DefaultBase = 7400
	// DefaultPeer is the port of peer discovery with DefaultBase.
	DefaultPeer = DefaultBase + Peer
	// MaxBase leaves room for all ports.
	MaxBase = 1<<16 - farBlocks - protocol.MaxDisks
	// MaxMetaservers bounds the metaservers of a machine, apart from spares.
	MaxMetaservers = 3
	// MaxMetaNumber is how many metaservers a machine has ports for, with spares.
	MaxMetaNumber = Raft - Client
)

// Loopback is the host of a machine that others cannot reach.
const Loopback = "127.0.0.1"

// ExpandJoin returns the admin addresses that each value of --join stands for. A host has those that a machine with this
// base port can have. 0 means DefaultBase.
func ExpandJoin(join []string, base int) (all [][]string) {
	for _, named := range join {
		addresses := []string{named}
		if _, _, err := net.SplitHostPort(named); err != nil {
			addresses = nil
			for slot := range MaxMetaservers {
				addresses = append(addresses, net.JoinHostPort(named, strconv.Itoa(cmp.Or(base, DefaultBase)+Admin+slot)))
			}
		}
		all = append(all, addresses)
	}
	return all
}

// Block returns the offset of the blockserver's port for the disk in a slot.
func Block(slot int) int {
	if slot < nearDisks {
		return nearBlocks + slot
	}
	return farBlocks + slot
}

// SplitAddress returns the host and the port of an address; "" and 0 if it is malformed.
func SplitAddress(address string) (host string, port int) {
	host, digits, _ := net.SplitHostPort(address)
	port, _ = strconv.Atoi(digits)
	return host, port
}

// Shorten returns an admin address without its port, if that is one that a machine tries anyway.
func Shorten(address string) string {
	host, port := SplitAddress(address)
	const first = DefaultBase + Admin
	if port >= first && port < first+MaxMetaservers {
		return host
	}
	return address
}
