// Package gatewayrecord is the format in which a cluster remembers the gateways that should be running. A record is an
// empty object in protocol.GatewayBucket, so it needs no feature level, and outlasts elections and power cuts. A gateway
// writes its record when the leader asks for one, and deletes it when it is stopped.
package gatewayrecord

import (
	"net/netip"
	"regexp"
	"strings"
)

// Prefix and the id of a gateway are the name of its record.
const Prefix = "gateway/"

// KeyField is the user metadata of a record that has the id of the gateway's key, if it has joined with a token.
const KeyField = "key"

var validID = regexp.MustCompile(`^\w[\w.-]{0,254}/[\w.:%\[\]-]{1,80}$`)

// ID returns the id of the gateway that listens at this address. It has the first usable one of the names of its machine.
func ID(address string, hosts ...string) string {
	for _, host := range hosts {
		if id := host + "/" + address; IsID(id) {
			return id
		}
	}
	return "unnamed/" + address
}

// IsID reports whether id has the form that [ID] returns. Such an id is safe to print, and is never taken for a flag.
func IsID(id string) bool { return validID.MatchString(id) }

// Host returns the machine of a gateway: the host name in its id if that is among known, because a cluster may know
// a machine by its name while the gateway listens at its address. Otherwise it returns the IP address if other machines
// can use it, and else the host name.
func Host(id string, known ...string) string {
	hostname, address, _ := strings.Cut(id, "/")
	for _, host := range known {
		if strings.EqualFold(host, hostname) {
			return host
		}
	}
	if at, err := netip.ParseAddrPort(address); err == nil && at.Addr().IsGlobalUnicast() {
		return at.Addr().String()
	}
	return hostname
}
