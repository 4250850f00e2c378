package s3

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestRefusalsCountOnceNoSignatureSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var check selfCheck
		check.noteRequest(&Served{KeyID: "key"})
		for _, want := range []bool{false, true} {
			check.noteRequest(&Served{Code: "RequestTimeTooSkewed"})
			if got := check.skewed.Load() != nil; got != want {
				t.Errorf("the refusal counts: %v, want %v", got, want)
			}
			time.Sleep(signedMemory)
		}
	})
}

func TestSelfCheck(t *testing.T) {
	skewed, signed := Served{Code: "RequestTimeTooSkewed"}, Served{KeyID: "key"}
	for _, c := range []struct {
		hosts    string
		requests []Served
		fault    string
	}{
		{"", []Served{skewed}, ""},
		{"same", []Served{skewed}, ""},
		{"same ahead1 ahead2", nil, ""},
		{"same ahead1 ahead2", []Served{signed, skewed}, ""},
		{"same ahead1 ahead2", []Served{skewed}, "clock"},
		{"behind1 behind2 closed", []Served{skewed}, "clock"},
		{"same1 same2 ahead", []Served{skewed}, ""},
		{"same1 same2 ahead ahead ahead", []Served{skewed}, ""},
		{"ahead", nil, ""},
		{"same ahead", []Served{skewed, {}}, "clock"},
		{"same ahead", []Served{skewed, signed}, ""},
		{"closed1 closed2", nil, "cannot connect"},
		{"closed same", nil, ""},
		{"slow1 slow2", nil, ""},
		{"handshake1 handshake2", nil, ""},
		{"dropped1 dropped2", nil, "cannot connect"},
	} {
		synctest.Test(t, func(t *testing.T) {
			probe := func(ctx context.Context, address string) (time.Duration, error) {
				switch strings.TrimRight(address, ":0123456789") {
				case "ahead":
					return time.Hour, nil
				case "behind":
					return -time.Hour, nil
				case "closed":
					return 0, protocol.Errorf(protocol.Unavailable, "refused")
				case "handshake":
					return 0, &protocol.Error{Kind: protocol.Unavailable, Err: context.DeadlineExceeded}
				case "dropped":
					return 0, &protocol.Error{Kind: protocol.Unavailable, Err: &net.OpError{Op: "dial", Err: context.DeadlineExceeded}}
				case "slow":
					<-ctx.Done()
					return 0, protocol.Errorf(protocol.UnknownOutcome, "no response")
				}
				return time.Minute, nil
			}
			status := &pb.ClusterStatus{Nodes: []*pb.BlockNode{{Address: "closed9:1"}}}
			for port, host := range strings.Fields(c.hosts) {
				status.Nodes = append(status.Nodes, &pb.BlockNode{Address: fmt.Sprint(host, ":", port), Reachable: true})
			}
			var check selfCheck
			for _, served := range c.requests {
				check.noteRequest(&served)
			}
			for range 2 {
				began := time.Now()
				err := check.findFault(status, probe)
				if (err == nil) != (c.fault == "") || !strings.Contains(fmt.Sprint(err), c.fault) || time.Since(began) > surveyWait {
					t.Errorf("%q after %d requests: %v after %v, want %q", c.hosts, len(c.requests), err, time.Since(began), c.fault)
				}
				time.Sleep(2 * surveyTimeout)
			}
		})
	}
}
