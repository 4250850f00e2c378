package advice

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// These sentences travel in why_silent: the cause, "; ", and what helps.
const (
	SilenceRefused    = "connections are refused; start the server, or mount its disk"
	SilenceTimeout    = "requests time out or find no route; check its machine, the network and the firewall"
	SilenceUnresolved = "its host name does not resolve; repair DNS"
	SilenceStalled    = "small packets arrive, but larger transfers stall; check the MTU and the packet loss on its links"
	SilenceLate       = "large packets arrive, but too slowly; check the load on its CPU and the bandwidth of its links"
	// SilenceNoCopies begins a reason that continues with what fails.
	SilenceNoCopies = "it responds, but takes no copies: "
	// SilenceDisk begins a reason that continues with the error of the disk.
	SilenceDisk = "none of its disks works: "
	// SilenceReplaced ends a reason if another server responds at the address.
	SilenceReplaced = "start the right one there"
)

var sentences = map[pb.Link_Reason]string{
	pb.Link_REFUSED: SilenceRefused, pb.Link_TIMEOUT: SilenceTimeout, pb.Link_UNRESOLVED: SilenceUnresolved,
	pb.Link_STALLED: SilenceStalled, pb.Link_LATE: SilenceLate,
}

// ErrStalled is the error of a server that responds to small probes, but not to large ones.
var ErrStalled = WithReason(pb.Link_STALLED, errors.New(SilenceStalled))

// ErrLate is the error of a server whose responses arrive, but late.
var ErrLate = WithReason(pb.Link_LATE, errors.New(SilenceLate))

type reasonError struct {
	error
	reason pb.Link_Reason
}

func (e *reasonError) Unwrap() error { return e.error }

// WithReason returns err with the code that [ReasonOf] is to return for it.
func WithReason(reason pb.Link_Reason, err error) error { return &reasonError{err, reason} }

// ReasonOf returns the code for the result of a call to another server. It is NONE only for nil.
func ReasonOf(err error) pb.Link_Reason {
	if err == nil {
		return pb.Link_NONE
	}
	if known, ok := errors.AsType[*reasonError](err); ok {
		return known.reason
	}
	if trust.WhyRefused(err) != "" {
		return pb.Link_REJECTED
	}
	switch protocol.KindOf(err) {
	case protocol.WrongCluster:
		return pb.Link_REPLACED
	case protocol.Unauthorized, protocol.Unsupported, protocol.NotFound, protocol.Disk, protocol.Removed, protocol.PreconditionFailed:
		return pb.Link_REJECTED
	}
	var lookup *net.DNSError
	switch {
	case errors.As(err, &lookup):
		return pb.Link_UNRESOLVED
	case errors.Is(err, syscall.ECONNREFUSED):
		return pb.Link_REFUSED
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, syscall.ETIMEDOUT),
		errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return pb.Link_TIMEOUT
	}
	return pb.Link_OTHER
}

// Explain returns the sentence for a reason that lies in the network, and "" for any other.
func Explain(reason pb.Link_Reason) string { return sentences[reason] }

// ExplainSilence returns the sentence for a request that got no response, or "" if err does not show a cause.
func ExplainSilence(err error) string { return Explain(ReasonOf(err)) }

// SilentServer is a pb.BlockNode or a pb.MetaMember.
type SilentServer interface {
	GetSilence() pb.Link_Reason
	GetWhySilent() string
}

// SilenceOf returns the code for the silence of a server. Without one, it derives the code from the sentence.
func SilenceOf(s SilentServer) pb.Link_Reason {
	if code := s.GetSilence(); code != pb.Link_NONE {
		return code
	}
	return parseSilence(s.GetWhySilent())
}

// parseSilence is the only reader of the sentences.
func parseSilence(why string) pb.Link_Reason {
	for reason, sentence := range sentences {
		if why == sentence {
			return reason
		}
	}
	switch {
	case why == "":
		return pb.Link_OTHER
	case strings.HasPrefix(why, SilenceDisk):
		return pb.Link_NO_DISK
	case strings.HasPrefix(why, SilenceNoCopies):
		return pb.Link_NO_COPIES
	case strings.HasSuffix(why, "; "+SilenceReplaced):
		return pb.Link_REPLACED
	}
	return pb.Link_REJECTED
}

// IsUnanswered reports whether the reason means that no response arrived. It is also true for an unknown reason, because
// the leader tells the reasons of that kind only to operators.
func IsUnanswered(reason pb.Link_Reason) bool {
	switch reason {
	case pb.Link_LATE, pb.Link_REJECTED, pb.Link_REPLACED, pb.Link_NO_DISK, pb.Link_NO_COPIES:
		return false
	}
	return true
}

// IsStall reports whether err is a timeout on a connection that was made.
func IsStall(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return false
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}
