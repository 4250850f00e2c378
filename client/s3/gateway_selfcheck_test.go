package s3

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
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
		{"closed1 closed2", nil, "cannot exchange"},
		{"closed same", nil, ""},
		{"same1 same2 stalled", nil, ""},
		{"same stalled1 stalled2", nil, "cannot exchange"},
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
				case "stalled":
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
			first := c.fault
			if c.fault != "" && strings.Contains(c.hosts, "stalled") {
				first = "still waiting"
			}
			for _, want := range []string{first, c.fault} {
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), healthTimeout)
				err := check.findFault(ctx, status, probe)
				cancel()
				isLate := err == nil && time.Since(began) > surveyWait
				if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) || isLate {
					t.Errorf("%q after %d requests: %v after %v, want %q", c.hosts, len(c.requests), err, time.Since(began), want)
				}
				time.Sleep(2 * surveyTimeout)
			}
			time.Sleep(failureMemory)
			if err := check.explainSilence(); !strings.Contains(err.Error(), "still waiting") {
				t.Errorf("%q: an old survey still counts: %v", c.hosts, err)
			}
		})
	}
}

// TestOnlyARecentSurveyIsEvidence: a busy moment fails no check, but a lasting fault does, however rare the checks are.
func TestOnlyARecentSurveyIsEvidence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var check selfCheck
		status := &pb.ClusterStatus{Nodes: []*pb.BlockNode{{Address: "host:1", Reachable: true}}}
		for i, step := range []struct {
			pause, latency time.Duration
			passes         bool
		}{
			{0, 2 * surveyWait, true},
			{passMemory / 2, time.Hour, true},
			{passMemory / 2, time.Hour, false},
			{time.Hour, 0, true},
			{time.Hour, time.Hour, false},
		} {
			time.Sleep(step.pause)
			ctx, cancel := context.WithTimeout(t.Context(), healthTimeout)
			err := check.findFault(ctx, status, func(ctx context.Context, _ string) (time.Duration, error) {
				sleep.For(ctx, step.latency)
				return 0, ctx.Err()
			})
			cancel()
			if (err == nil) != step.passes {
				t.Errorf("step %d: %v", i, err)
			}
		}
		time.Sleep(surveyTimeout)
	})
}
