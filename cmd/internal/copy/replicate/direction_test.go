package replicate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestAccidents: the first site is s.target, so that the way back reads the second one with the key of the manual.
func TestAccidents(t *testing.T) {
	tier.Need(t, tier.CI)
	s := startSites(t)
	key := s.withKey(&pb.KeyCreateRequest{Grants: grants(access.Replicate)})
	for _, test := range []struct {
		name string
		run  func(accident)
	}{
		{"swapped", testSwappedSites},
		{"wrong site", testRejoinAtWrongSite},
		{"wrong version", testWrongVersion},
		{"no filters", testForgottenFilters},
		{"never caught up", testRejoinOfUnfinishedCopy},
		{"same name", testRejoinOfSameName},
		{"imported", testPurgeSparesImports},
		{"imported later", testPurgeSparesLaterImports},
		{"unchecked", testUncheckedRejoin},
		{"still running", testRunningReplicatorKeepsPromotion},
	} {
		s.with(test.name, client.BucketChange{}, func(s *sites) {
			s.put(s.target, "a", "precious")
			test.run(accident{s, s.target, s.source, key})
			s.expect(s.target, "a", "precious")
		})
	}
}

type accident struct {
	*sites
	first, second, key *client.Client
}

func (s accident) forth(cfg Config) Config {
	cfg.Source, cfg.Target, cfg.Purge = s.first, s.second, true
	return cfg
}

func (s accident) back(cfg Config) Config {
	cfg.Source, cfg.Target, cfg.Purge = s.key, s.first, true
	return cfg
}

func (s accident) present(c *client.Client) client.Version {
	status, err := c.Status(s.Context())
	s.must(err)
	return pbversion.From(status.GetVersion())
}

// requireRefused accepts the refusal of the run or of its bucket.
func (s accident) requireRefused(cfg Config, why string) {
	s.Helper()
	for _, cfg.DryRun = range []bool{true, false} {
		if said := fmt.Sprint(Run(s.Context(), s.config(cfg))); !strings.Contains(said, why) {
			s.Fatalf("want %q: %s", why, said)
		}
	}
}

func testSwappedSites(s accident) {
	s.put(s.first, "b", "old")
	s.replicate(s.forth(Config{}))
	s.put(s.first, "b", "new")
	for _, cfg := range []Config{{}, {Overwrite: true, StartOver: true}, {Rejoin: s.present(s.first)}} {
		s.requireRefused(s.back(cfg), "swapped")
	}
	s.expect(s.first, "b", "new")
	if got := s.findings(); got != nil {
		s.Error(got)
	}
	s.promote(s.second)
}

func testRejoinAtWrongSite(s accident) {
	s.replicate(s.forth(Config{}))
	for _, name := range []string{"first failover", "second failover"} {
		_, promoted := s.promote(s.second)
		s.put(s.second, name, "1")
		s.requireRefused(s.forth(Config{Rejoin: s.present(s.second)}), "at the other site")
		back := s.back(Config{Rejoin: promoted.Complete})
		s.replicate(back)
		s.replicate(back)
		_, promoted = s.promote(s.first)
		s.requireRefused(back, "was promoted")
		s.replicate(s.forth(Config{Rejoin: promoted.Complete}))
		s.requireRefused(back, "promoted")
		s.expect(s.first, name, "1")
		s.requireEqual()
	}
}

func testWrongVersion(s accident) {
	s.put(s.first, "deleted", "1")
	s.replicate(s.forth(Config{}))
	s.put(s.first, "late", "1")
	s.promote(s.second)
	s.must(s.second.Delete(s.Context(), s.bucket, "deleted"))
	s.replicate(s.back(Config{Rejoin: s.present(s.first)}))
	s.expect(s.first, "late", "1")
	s.expect(s.first, "deleted", "")
}

func testForgottenFilters(s accident) {
	narrow := s.filter(s.bucket+"/b*", "")
	s.replicate(s.forth(Config{Filter: narrow}))
	_, promoted := s.promote(s.second)
	for range 2 {
		s.requireRefused(s.back(Config{Rejoin: promoted.Complete}), "other filters")
		s.replicate(s.back(Config{Rejoin: promoted.Complete, Filter: narrow}))
	}
	s.replicate(s.back(Config{}))
	s.replicate(s.back(Config{Rejoin: promoted.Complete, StartOver: true, Compare: true}))
}

// testUncheckedRejoin forgets the filters, with a key to which the source does not tell them.
func testUncheckedRejoin(s accident) {
	s.put(s.first, "b", "deleted later")
	narrow := s.filter(s.bucket+"/b*", "")
	s.replicate(s.forth(Config{Filter: narrow}))
	_, promoted := s.promote(s.second)
	s.must(s.second.Delete(s.Context(), s.bucket, "b"))
	s.put(s.second, "c", "1")
	blind := s
	blind.key = s.withKey(&pb.KeyCreateRequest{
		Grants: grants(access.Replicate),
		Policy: `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"s3:GetBucketPolicy","Resource":"arn:aws:s3:::*"}]}`,
	})
	for _, cfg := range []Config{{Rejoin: promoted.Complete}, {Compare: true}} {
		if r := s.try(blind.back(cfg)); !strings.Contains(string(r.Notes), "does not tell") {
			s.Errorf("%+v", r)
		}
		s.expect(s.first, "a", "precious")
		s.expect(s.first, "c", "1")
	}
	s.replicate(s.back(Config{Filter: narrow, Compare: true}))
	s.expect(s.first, "b", "")
}

// testRunningReplicatorKeepsPromotion: the version for the rejoin is that of other buckets, so this one never stores it.
func testRunningReplicatorKeepsPromotion(s accident) {
	s.replicate(s.forth(Config{}))
	b := newBucket(newReplicator(s.config(s.forth(Config{Rejoin: s.present(s.second), StartOver: true}))), s.bucket)
	s.check(b.takeTurn(s.Context()))
	s.promote(s.second)
	s.put(s.first, "late", "1")
	b.run(s.Context())
	s.expect(s.second, "late", "")
	if done, status := s.promote(s.second); done.Incomplete != "" || !strings.Contains(b.result.Error, "was promoted") {
		s.Errorf("%+v, %+v, %+v", done, status, b.result)
	}
}

func testRejoinOfUnfinishedCopy(s accident) {
	s.check(newBucket(newReplicator(s.config(s.forth(Config{}))), s.bucket).takeTurn(s.Context()))
	s.promote(s.second)
	s.put(s.second, "b", "1")
	if r := s.replicate(s.back(Config{Rejoin: s.present(s.first)})); !strings.Contains(string(r.Notes), "never had a complete copy") {
		s.Errorf("%+v", r)
	}
	s.expect(s.first, "b", "1")
}

func testRejoinOfSameName(s accident) {
	s.put(s.second, "b", "1")
	back := s.back(Config{Rejoin: s.present(s.first)})
	if s.requireRefused(back, "the only copy"); !s.status(s.first).Missing {
		s.Error("the refused bucket is not recorded")
	}
	s.replicate(Config{Source: s.key, StartOver: true})
	s.expect(s.first, "b", "1")
	s.replicate(back) // the next step of the manual
	back.Compare = true
	s.replicate(back)
}

func testPurgeSparesLaterImports(s accident) {
	s.replicate(s.back(Config{}))
	testPurgeSparesImports(s)
	s.check(s.first.MoveCursor(s.Context(), s.bucket, client.CursorMove{Name: protocol.UnfinishedImportCursor + "old", Value: []byte("{}")}))
	s.put(s.first, "c", "1", client.Importing(client.Import{Modified: time.Now()}))
	s.replicate(s.back(Config{Compare: true}))
	s.expect(s.first, "c", "1")
}

func testPurgeSparesImports(s accident) {
	s.set(s.first, client.BucketChange{FeedKeep: new(time.Hour)})
	s.put(s.first, "b", "1", client.Importing(client.Import{Modified: time.Now(), Cursor: &client.CursorMove{Name: protocol.ImportCursor + "old", Value: []byte("{}")}}))
	s.replicate(s.back(Config{Compare: true}))
	s.expect(s.first, "b", "1")
}
