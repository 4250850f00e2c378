package replicate

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestNoKeyComesBack has new sites for each case, because keys belong to the whole source.
func TestNoKeyComesBack(t *testing.T) {
	tier.Need(t, tier.CI)
	startSites(t).with("late changes", client.BucketChange{}, testLateKeyChanges)
	startSites(t).with("restored", client.BucketChange{}, testKeysOfRestoredSource)
	startSites(t).with("other source", client.BucketChange{}, testKeysOfOtherSource)
}

func (s *sites) newKey() access.Key {
	return s.createKey(s.source, &pb.KeyCreateRequest{Grants: grants(access.Read)})
}

func (s *sites) runWithKeys(cfg Config) Outcome {
	s.Helper()
	cfg.Keys = true
	done, err := Run(s.Context(), s.config(cfg))
	s.must(err)
	return done
}

// promoteKeys returns the outcomes by id.
func (s *sites) promoteKeys(c *client.Client, buckets ...string) map[string]string {
	s.Helper()
	_, keys, err := Promoter{Target: c}.Promote(s.Context(), buckets...)
	s.must(err)
	outcomes := map[string]string{}
	for _, k := range keys {
		outcomes[k.ID] = k.Outcome
	}
	return outcomes
}

// testLateKeyChanges: the objects have caught up once more after the last copy of the keys.
func testLateKeyChanges(s *sites) {
	ctx, first := s.Context(), admin.New(s.source)
	rotated, revoked := s.newKey(), s.newKey()
	s.runWithKeys(Config{Source: s.source})
	s.check(first.RotateKey(ctx, rotated.ID, 0))
	s.must(first.RevokeKey(ctx, revoked.ID))
	s.put(s.source, "a", "1")
	s.replicate(Config{})
	s.promoteKeys(s.target, s.bucket)
	s.runWithKeys(Config{Source: s.target, Target: s.source, Rejoin: s.status(s.target).Complete})
	if got := s.promoteKeys(s.source, s.bucket); got[rotated.ID] != protocol.KeyKept || got[revoked.ID] != protocol.KeyKept {
		s.Errorf("rotated: %s, revoked: %s", got[rotated.ID], got[revoked.ID])
	}
	// Without a rejoin, the second site takes the key for its own.
	if done := s.runWithKeys(Config{Source: s.source, StartOver: true}); !strings.Contains(string(done.Lacks), revoked.ID) {
		s.Errorf("%+v", done)
	}
}

func testKeysOfRestoredSource(s *sites) {
	ctx, lost := s.Context(), s.newKey()
	s.runWithKeys(Config{Source: s.source})
	// To the target, the source is now in another generation, has lost one key, and has another one again.
	c, err := readCursors(ctx, s.target, s.bucket)
	s.must(err)
	c.head.Position.Generation++
	s.must(c.storeHead(ctx, s.target))
	s.must(admin.New(s.source).RevokeKey(ctx, lost.ID))
	revived := s.newKey()
	for _, startOver := range []bool{false, true} {
		done := s.runWithKeys(Config{Source: s.source, StartOver: startOver})
		keys, err := readStandbyKeys(ctx, s.target)
		s.must(err)
		if strings.Contains(string(done.Lacks), "restored") == startOver || (keys[lost.ID] == nil) != startOver || (keys[revived.ID] != nil) != startOver {
			s.Errorf("with StartOver %t: %+v, %v", startOver, done, keys)
		}
	}
}

func testKeysOfOtherSource(s *sites) {
	key, other := s.newKey(), protocol.ID{1}
	s.replicate(Config{})
	q := &pb.KeyStandbyRequest{Standby: &pb.StandbyKey{Source: other[:], Key: &pb.KeyInfo{Id: key.ID, Grants: grants(access.All)}}, Secret: key.SecretText()}
	s.must(s.target.Ask(s.Context(), protocol.PathKeyStandby, q, &pb.KeyStandbyAnswer{}))
	if got := s.promoteKeys(s.target, s.bucket); got[key.ID] != KeyWaiting {
		s.Errorf("%v", got)
	}
}

func TestListOfKeysEnds(t *testing.T) {
	for want, next := range map[protocol.Kind]func(page int) string{
		protocol.Corrupt:       func(int) string { return "same" },
		protocol.LimitExceeded: func(page int) string { return fmt.Sprintf("%09d", page) },
	} {
		pages := 0
		ask := func(context.Context, *pb.KeyExportRequest) (*pb.KeyExportAnswer, error) {
			pages++
			return &pb.KeyExportAnswer{Keys: []*pb.KeyInfo{{Id: next(pages)}}, More: pages < 2*maxListedKeys}, nil
		}
		if err := listKeys(t.Context(), ask, func(*pb.KeyInfo) {}); protocol.KindOf(err) != want {
			t.Errorf("after %d pages: %v, want %v", pages, err, want)
		}
	}
}

func TestRevokedKeysAreFoundInALongList(t *testing.T) {
	var all []string
	for i := 0; i < 100*protocol.MaxKeyPage; i += 2 {
		all = append(all, fmt.Sprintf("%09d", i))
	}
	pages := 0
	ask := func(_ context.Context, q *pb.KeyExportRequest) (*pb.KeyExportAnswer, error) {
		pages++
		resp := &pb.KeyExportAnswer{}
		for _, id := range all {
			if resp.More = len(resp.Keys) == protocol.MaxKeyPage; resp.More {
				break
			}
			if id > q.After {
				resp.Keys = append(resp.Keys, &pb.KeyInfo{Id: id})
			}
		}
		return resp, nil
	}
	first, last := all[0], all[len(all)-1]
	got, err := findRevoked(t.Context(), ask, []string{"~", last, "000005001", "000005002", "000005000", first, "!"})
	if err != nil || len(got) != 4 || !got[first] || !got["000005000"] || !got["000005002"] || !got[last] || pages != 3 {
		t.Errorf("after %d pages: %v, %v", pages, got, err)
	}
}
