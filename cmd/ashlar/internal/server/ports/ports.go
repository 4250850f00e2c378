// Package ports lays out the TCP ports of `ashlar server`, and probes them.
//
// Every port of a machine is its base port plus an offset. Clients, other machines and firewalls rely on the offsets,
// so they never change.
package ports

import (
	"net"
	"strconv"

	"github.com/ashlar/ashlar/protocol"
)

// The ports of a machine, as offsets from its base port.
const (
	// DefaultBase gives the first server of each role the same port as a standalone server.
	DefaultBase = 7400
	// S3 is the S3 gateway's offset from the base port.
	S3 = 80
	// Console is the web console's offset from the base port.
	Console = 90
	// Peer is the offset of the peer discovery port, which is open only if Config.Peers is set.
	Peer = 70
	// DefaultPeer is that port with DefaultBase.
	DefaultPeer = DefaultBase + Peer

	Client, Raft, blockPorts, Admin = 0, 10, 20, 30
	// Only the blockserver ports of the first nearDisks disks fit below the admin ports. Further disks use the range at
	// offset farBlockPorts, above all other ports.
	nearDisks, farBlockPorts = 10, 100
	// MaxMetaservers bounds the metaservers of a machine, apart from spares.
	MaxMetaservers = 3
	// MaxBase leaves room for all ports.
	MaxBase = 1<<16 - farBlockPorts - protocol.MaxDisks
)

// MaxMetaNumber is how many metaservers a machine has ports for.
const MaxMetaNumber = Raft - Client

// Loopback is the host of a machine that others cannot reach.
const Loopback = "127.0.0.1"

// Block returns the offset of the blockserver's port for the disk in a slot.
func Block(slot int) int {
	if slot < nearDisks {
		return blockPorts + slot
	}
	return farBlockPorts + slot
}

// SplitAddress returns the host and the port of an address; "" and 0 if it is malformed.
func SplitAddress(address string) (host string, port int) {
	host, digits, _ := net.SplitHostPort(address)
	port, _ = strconv.Atoi(digits)
	return host, port
}

// Shorten returns an admin address without its port, if that is one that a machine tries anyway.
func Shorten(address string) string {
	host, port, _ := net.SplitHostPort(address)
	if n, _ := strconv.Atoi(port); n >= DefaultBase+Admin && n < DefaultBase+Admin+MaxMetaservers {
		return host
	}
	return address
}
