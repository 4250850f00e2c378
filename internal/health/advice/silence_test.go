package advice

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestReasonOf(t *testing.T) {
	unavailable := func(err error) error { return protocol.Errorf(protocol.Unavailable, "no response: %w", err) }
	for _, c := range []struct {
		err  error
		want pb.Link_Reason
	}{
		{nil, pb.Link_NONE},
		{errors.New("EOF"), pb.Link_OTHER},
		{unavailable(syscall.ECONNREFUSED), pb.Link_REFUSED},
		{unavailable(syscall.EHOSTUNREACH), pb.Link_TIMEOUT},
		{context.DeadlineExceeded, pb.Link_TIMEOUT},
		{unavailable(&net.DNSError{IsTimeout: true}), pb.Link_UNRESOLVED},
		{fmt.Errorf("m1: %w", ErrStalled), pb.Link_STALLED},
		{ErrLate, pb.Link_LATE},
		{protocol.RefusedExpired.Errorf("the clock says"), pb.Link_REJECTED},
		{protocol.Errorf(protocol.WrongCluster, "x"), pb.Link_REPLACED},
		{WithReason(pb.Link_NO_DISK, protocol.Errorf(protocol.Disk, "x")), pb.Link_NO_DISK},
	} {
		if got := ReasonOf(c.err); got != c.want {
			t.Errorf("%v: %v, want %v", c.err, got, c.want)
		}
	}
}

func TestSentencesCountOnlyWithoutACode(t *testing.T) {
	for why, want := range map[string]pb.Link_Reason{
		"": pb.Link_OTHER,
		"connections are refused; start the server, or mount its disk":                                     pb.Link_REFUSED,
		"requests time out or find no route; check its machine, the network and the firewall":              pb.Link_TIMEOUT,
		"its host name does not resolve; repair DNS":                                                       pb.Link_UNRESOLVED,
		"small packets arrive, but larger transfers stall; check the MTU and the packet loss on its links": pb.Link_STALLED,
		"it responds, but takes no copies: timeout; check its log":                                         pb.Link_NO_COPIES,
		"none of its disks works: EIO; `ashlar disk list` shows all":                                       pb.Link_NO_DISK,
		"node 4 responds at the address of node 3; start the right one there":                              pb.Link_REPLACED,
		"it refuses this metaserver: the certificate has expired":                                          pb.Link_REJECTED,
	} {
		if got := SilenceOf(&pb.BlockNode{WhySilent: why}); got != want {
			t.Errorf("%q: %v, want %v", why, got, want)
		}
		if got := SilenceOf(&pb.MetaMember{WhySilent: why, Silence: pb.Link_LATE}); got != pb.Link_LATE {
			t.Errorf("%q has overridden the code: %v", why, got)
		}
	}
}
