package advice

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
)

// These reasons for a server's silence travel in why_silent: the cause, "; ", and what helps. Findings choose their
// steps by them.
const (
	SilenceRefused    = "connections are refused; start the server, or mount its disk"
	SilenceTimeout    = "requests time out or find no route; check its machine, the network and the firewall"
	SilenceUnresolved = "its host name does not resolve; repair DNS"
	// SilenceDisk begins a reason that continues with the error of the disk.
	SilenceDisk = "none of its disks works: "
	// SilenceReplaced ends a reason if another server responds at the address.
	SilenceReplaced = "start the right one there"
)

// ExplainSilence returns the reason for a request that got no response, or "" if err does not show one.
func ExplainSilence(err error) string {
	var lookup *net.DNSError
	switch {
	case errors.As(err, &lookup):
		return SilenceUnresolved
	case errors.Is(err, syscall.ECONNREFUSED):
		return SilenceRefused
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, syscall.ETIMEDOUT),
		errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return SilenceTimeout
	}
	return ""
}
