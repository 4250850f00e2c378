package keys_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// sessions is a leader whose two clocks the test sets.
type sessions struct {
	*log
	t     *testing.T
	verbs *keys.Verbs
	key   access.Key
	// led is the monotonic clock.
	led time.Duration
}

func newSessions(t *testing.T) *sessions {
	s := &sessions{log: newLog(t), t: t}
	s.key = createKey(t, newVerbs(s.log), &pb.KeyCreateRequest{})
	s.verbs = keys.New(keys.Config{
		View: s.view, Now: func() time.Time { return s.now }, Sealer: func() (*keys.Sealer, error) { return keys.OpenSealer(), nil },
		LeadershipAge: func() (int64, uint64) { return s.led.Milliseconds(), 1 },
		Applied:       func(ctx context.Context) (state.View, error) { return s.view(ctx, pb.Level_LEVEL_STALE) },
		Propose: func(ctx context.Context, cmd *record.Command) (*record.Result, error) {
			cmd.LedMs, cmd.LedTerm = uint64(s.led.Milliseconds()), 1
			return s.propose(ctx, cmd)
		},
	})
	return s
}

func (s *sessions) pass(passed, byClock time.Duration) {
	s.led, s.now = s.led+passed, s.now.Add(byClock)
}

func (s *sessions) sign(key access.Key, service string, text []byte) []byte {
	mac := hmac.New(sha256.New, key.SigningKey(s.now.UTC().Format("20060102"), "", service))
	mac.Write(text)
	return mac.Sum(nil)
}

// issue returns a session of an hour.
func (s *sessions) issue(key access.Key) access.Key {
	s.t.Helper()
	q := &pb.QueryRequest{KeyId: key.ID, Service: "sts", Stamp: s.now.UTC().Format("20060102T150405Z"), CanonicalRequest: fmt.Appendf(nil, "POST\n/\n\n\n%x", sha256.Sum256(nil))}
	q.Signature = s.sign(key, "sts", fmt.Appendf(nil, "AWS4-HMAC-SHA256\n%s\n%s//sts/aws4_request\n%x", q.Stamp, q.Stamp[:8], sha256.Sum256(q.CanonicalRequest)))
	signer, _, err := s.verbs.CheckQuery(s.t.Context(), q)
	if err != nil {
		s.t.Fatal(err)
	}
	session := signer.NewSession()
	session.Issued = signer.Checked
	issued, _, err := s.verbs.Issue(s.t.Context(), session, time.Hour)
	if err != nil {
		s.t.Fatal(err)
	}
	return issued
}

// expect checks both ways to show a session, and returns the ticket.
func (s *sessions) expect(what string, session access.Key, valid bool) *pb.KeyTicketAnswer {
	s.t.Helper()
	q := &pb.KeyTicketRequest{Id: session.ID, Token: string(session.Token), Day: s.now.UTC().Format("20060102"), Texts: [][]byte{{1}}, Signature: s.sign(session, "s3", []byte{1})}
	want := map[bool]pb.KeyTicketAnswer_Outcome{true: pb.KeyTicketAnswer_GIVEN, false: pb.KeyTicketAnswer_EXPIRED_TOKEN}[valid]
	ans, err := s.verbs.Ticket(s.t.Context(), &access.Principal{Key: "gateway"}, q)
	if ans.GetOutcome() != want {
		s.t.Errorf("%s: the ticket is %v, %v", what, ans, err)
	}
	if _, err := s.verbs.CheckProof(s.t.Context(), session.Authorize(nil), nil); (err == nil) != valid {
		s.t.Errorf("%s: the proof: %v", what, err)
	}
	return ans
}

func TestWrongClocksExtendNoSession(t *testing.T) {
	for what, c := range map[string]struct {
		passed, byClock time.Duration
		valid           bool
	}{
		"just before its end":              {time.Hour - time.Second, time.Hour - time.Second, true},
		"at its end":                       {time.Hour, time.Hour, false},
		"with a clock that stands still":   {time.Hour, 0, false},
		"with a clock that is ahead":       {0, time.Hour, false},
		"with one that is a little behind": {0, -time.Minute, true},
		"issued by one that was far ahead": {0, -24 * time.Hour, false},
	} {
		s := newSessions(t)
		s.issue(s.key)
		s.pass(100*time.Hour, 100*time.Hour) // an idle cluster has not written this time to its log
		session := s.issue(s.key)
		s.pass(c.passed, c.byClock)
		s.expect(what, session, c.valid)
		if err := s.verbs.NoteUses(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.expect(what+", after a command", session, c.valid)
	}
}

func TestRunningRequestOutlastsItsSession(t *testing.T) {
	s := newSessions(t)
	session := s.issue(s.key)
	s.pass(59*time.Minute, 59*time.Minute)
	ans := s.expect("in its last minute", session, true)
	if ans.GetSessionLeftMs() != 60_000 {
		t.Errorf("the gateway may begin requests for %d ms", ans.GetSessionLeftMs())
	}
	s.pass(10*time.Minute, 10*time.Minute)
	s.expect("a new request", session, false)
	if _, err := s.verbs.CheckTicket(t.Context(), access.Ticket(ans.GetTicket()), "gateway"); err != nil {
		t.Errorf("a running request: %v", err)
	}
	s.pass(10*time.Minute, time.Minute)
	if _, err := s.verbs.CheckTicket(t.Context(), access.Ticket(ans.GetTicket()), "gateway"); protocol.KindOf(err) != protocol.TicketRefused {
		t.Errorf("much later, with a slow clock: %v", err)
	}
}

func TestSessionEndsWithItsSecret(t *testing.T) {
	s := newSessions(t)
	before := s.issue(s.key)
	rotated, err := s.verbs.Rotate(t.Context(), &pb.KeyRotateRequest{Id: s.key.ID, KeepOldMs: 60_000})
	if err != nil {
		t.Fatal(err)
	}
	next, _ := access.NewKey(s.key.ID, rotated.GetSecret())
	byOld, byNew := s.issue(s.key), s.issue(next)
	s.expect("while the old secret is valid", before, true)
	s.pass(time.Minute, time.Minute)
	s.expect("from before the rotation", before, false)
	s.expect("begun by the old secret afterwards", byOld, false)
	s.expect("begun by the new one", byNew, true)
}

func TestOnlyTheFirstSessionWritesToTheLog(t *testing.T) {
	s := newSessions(t)
	before := s.index
	for range tier.Sample(1000, 100_000, 100_000) {
		s.issue(s.key)
	}
	if s.index != before+1 {
		t.Errorf("the log has %d more entries", s.index-before)
	}
}
