package advice

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
)

// These reasons for a server's silence travel in why_silent: the cause, "; ", and what helps. Findings choose their
// steps by them.
const (
	SilenceRefused    = "connections are refused; start the server, or mount its disk"
	SilenceTimeout    = "requests time out or find no route; check its machine, the network and the firewall"
	SilenceUnresolved = "its host name does not resolve; repair DNS"
	SilenceStalled    = "small packets arrive, but larger transfers stall; check the MTU and the packet loss on its links"
	// SilenceNoCopies begins a reason that continues with what fails.
	SilenceNoCopies = "it responds, but takes no copies: "
	// SilenceDisk begins a reason that continues with the error of the disk.
	SilenceDisk = "none of its disks works: "
	// SilenceReplaced ends a reason if another server responds at the address.
	SilenceReplaced = "start the right one there"
)

// ErrStalled is the error of a server that responds to small probes, but not to large ones.
var ErrStalled = errors.New(SilenceStalled)

// BlamesNetwork reports whether the reason for a silence means that no response arrived. It is also true without a reason,
// because the leader tells only operators.
func BlamesNetwork(why string) bool {
	return slices.Contains([]string{"", SilenceRefused, SilenceTimeout, SilenceUnresolved, SilenceStalled}, why)
}

// IsStall reports whether err is a timeout on a connection that was made.
func IsStall(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// ExplainSilence returns the reason for a request that got no response, or "" if err does not show one.
func ExplainSilence(err error) string {
	var lookup *net.DNSError
	switch {
	case errors.Is(err, ErrStalled):
		return SilenceStalled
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
