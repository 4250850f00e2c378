package pastfindings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func warning(subject, what string) *pb.Finding {
	return &pb.Finding{Severity: pb.Finding_WARNING, Code: "code", Subject: subject, What: what}
}

func (r *Recorder) look(second int64, found ...*pb.Finding) { r.Observe(found, time.Unix(second, 0)) }

func (r *Recorder) expect(t *testing.T, want string) {
	t.Helper()
	got := ""
	for _, f := range r.History.Findings {
		got += fmt.Sprintf("[%s %d-%d %s %d]", f.Subject, f.BeganUnixMs/1000, f.EndedUnixMs/1000, f.Severity, f.Returns)
	}
	if got != want {
		t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func TestAFindingBeginsAndEnds(t *testing.T) {
	r := &Recorder{History: &pb.FindingHistory{}}
	note := &pb.Finding{Severity: pb.Finding_NOTE, Code: "note"}
	r.look(10, warning("blip", ""), note)
	r.look(20, warning("a", "for 1s"), note)
	r.look(30, warning("a", "for 11s"))
	before := proto.CloneOf(r.History)
	r.look(40)
	r.look(50, warning("a", "for 31s"))
	if !proto.Equal(before, r.History) {
		t.Errorf("a finding that lasts has changed the history to %v", r.History)
	}
	r.expect(t, "[a 20-0 WARNING 0]")

	r = &Recorder{History: r.History} // another leader
	r.look(60)
	r.expect(t, "[a 20-0 WARNING 0]")
	r.look(70)
	r.expect(t, "[a 20-60 WARNING 0]")

	critical := warning("a", "worse")
	critical.Severity = pb.Finding_CRITICAL
	for _, second := range []int64{100, 2000} {
		r.look(second, critical)
		r.look(second+10, critical)
		r.look(second + 20)
		r.look(second + 30)
	}
	r.NoteGap(time.Time{}, time.Unix(5000, 0))
	r.NoteGap(time.Unix(9000, 0), time.Unix(9500, 0))
	r.expect(t, "[a 20-120 CRITICAL 1][a 2000-2020 CRITICAL 0][ 0-5000 NOTE 0][ 9000-9500 NOTE 0]")
}

// fillHistory has findings with long texts begin and end for a number of looks. It returns the bytes that were stored.
func fillHistory(r *Recorder, looks int64, isDiskFull bool) (stored int) {
	long := strings.Repeat("x", 1000)
	for i := range looks {
		f := warning(fmt.Sprint(i/2, long), long)
		f.Code = long[:50]
		r.look(1_800_000_000+10*i, f)
		if r.MayStore(isDiskFull) {
			r.NoteStored()
			stored += r.History.SizeVT()
		}
	}
	return stored
}

func TestAFullHistoryFitsIntoAnEntry(t *testing.T) {
	r := &Recorder{History: &pb.FindingHistory{}}
	fillHistory(r, 2*state.MaxPastFindings+10, false)
	if n, size := len(r.History.Findings), r.History.SizeVT(); n != state.MaxPastFindings || size > protocol.MaxEntrySize-4096 {
		t.Errorf("%d findings have %d bytes", n, size)
	}
}

func TestChangingFindingsWriteLittle(t *testing.T) {
	const looksInADay = 8640
	for _, isDiskFull := range []bool{false, true} {
		r := &Recorder{History: &pb.FindingHistory{}}
		if stored := fillHistory(r, looksInADay, isDiskFull); stored < 30e6 || stored > 40e6 {
			t.Errorf("full disk: %t; a day has stored %d bytes", isDiskFull, stored)
		}
	}
}

func TestTheHistoryIsBounded(t *testing.T) {
	r := &Recorder{History: &pb.FindingHistory{}}
	for i := range int64(2 * (state.MaxPastFindings + 100)) {
		r.look(1+i, warning("lasts", ""), warning(fmt.Sprint(i/2), ""))
	}
	h := r.History
	if len(h.Findings) != state.MaxPastFindings || h.Findings[0].Subject != "lasts" || h.SinceUnixMs != h.Findings[1].BeganUnixMs {
		t.Errorf("since %d, there are %d findings, first %v", h.SinceUnixMs, len(h.Findings), h.Findings[:2])
	}
}
