package logstore

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/protocol"
)

func checkedConfig(dir string, isOn bool) Config {
	return Config{
		Path: filepath.Join(dir, "raft.db"), Segments: filepath.Join(dir, "log"), UseSegments: useSegments, Key: folderKey, NoSync: true,
		AllowDamage: true, Checksums: func() bool { return isOn },
	}
}

func storeVote(t *testing.T, s *Store, term uint64) {
	must(t, errors.Join(s.EnsureIdentity(protocol.ID{1}, "member"), s.SetUint64([]byte(keyCurrentTerm), term),
		s.SetUint64([]byte(keyLastVoteTerm), term), s.Set([]byte(keyLastVoteCand), []byte("candidate"))))
}

// describeStored returns everything that raft would read from a log.
func describeStored(cfg Config) (string, error) {
	s, err := Open(cfg)
	if err != nil {
		return "", err
	}
	defer s.Close()
	if _, err := s.FindDamage(); err != nil {
		return "", err
	}
	cluster, id, err := s.Identity()
	text := fmt.Sprint(cluster, id, s.Term(), s.vote, s.Committed())
	for i := s.first; i <= s.last && err == nil; i++ {
		var l raft.Log
		err = s.GetLog(i, &l)
		text += fmt.Sprintf(" %d/%d/%d/%s/%x", l.Index, l.Term, l.Type, l.Data, l.Extensions)
	}
	return text, err
}

// isPageNumber finds the bytes of the known hole in tree.go.
func isPageNumber(file []byte, at int) bool {
	offset := at % os.Getpagesize()
	page := file[at-offset:]
	isInBranch := native.Uint16(page[8:]) == branchPage && offset >= pageHeaderSize && offset/elementSize <= int(native.Uint16(page[10:]))
	return isInBranch && offset%elementSize == 8 || bytes.HasSuffix(file[:at], []byte(entriesBucket))
}

func TestAChangedBitIsHarmlessOrReported(t *testing.T) {
	tier.Need(t, tier.CI)
	cfg := checkedConfig(t.TempDir(), true)
	s, err := Open(cfg)
	must(t, err)
	mustStore(t, s, entries(1, 50, 2))
	mustStore(t, s, entries(51, 53, 3))
	storeVote(t, s, 3)
	must(t, s.Close())
	type place struct {
		path string
		at   int
	}
	var places []place
	files := map[string][]byte{}
	paths, _ := filepath.Glob(filepath.Join(cfg.Segments, "*"))
	for _, path := range append(paths, cfg.Path) {
		content, err := os.ReadFile(path)
		must(t, err)
		files[path] = content[:min(len(content), 16*os.Getpagesize())]
		for at := range len(files[path]) {
			if !bytes.Equal(content[at&^7:][:8], make([]byte, 8)) && (path != cfg.Path || !isPageNumber(content, at)) {
				places = append(places, place{path, at})
			}
		}
	}
	want, err := describeStored(cfg)
	must(t, err)
	seed := chance.Seed(t)
	t.Logf("seed %d, %d bytes", seed, len(places))
	draw, reported := rand.New(rand.NewPCG(seed, 0)), 0
	all := draw.Perm(8 * len(places))
	for _, n := range all[:tier.Sample(100, 500, 8000)] {
		p, bit := places[n/8], byte(1)<<(n%8)
		files[p.path][p.at] ^= bit
		for path, content := range files {
			must(t, os.WriteFile(path, content, 0o600))
		}
		files[p.path][p.at] ^= bit
		got, err := describeStored(cfg)
		if metadamage.Of(err) != nil {
			reported++
		} else if err != nil || got != want {
			t.Errorf("bit %#x of byte %d of %s is not reported as damage: %v", bit, p.at, filepath.Base(p.path), err)
		}
	}
	if reported == 0 {
		t.Error("no change was reported")
	}
}

func TestChecksumsWaitForTheFeatureLevel(t *testing.T) {
	isOn := false
	cfg := checkedConfig(t.TempDir(), false)
	cfg.Checksums = func() bool { return isOn }
	s, err := Open(cfg)
	must(t, err)
	isNewFormat := func(index uint64) (entry, values bool) {
		var l raft.Log
		identity, err := s.sums.disk.Get([]byte(keyIdentity))
		must(t, errors.Join(err, s.sums.disk.GetLog(index, &l)))
		return len(l.Extensions) > 0, identity[0] != identityFormat
	}
	committed := Committed{Index: 1, Term: 2, Configuration: []byte("members")}
	storeVote(t, s, 2)
	mustStore(t, s, entries(1, 3, 2))
	must(t, s.SetCommitted(committed))
	if entry, values := isNewFormat(3); entry || values {
		t.Fatalf("too early: entry %v, values %v", entry, values)
	}
	isOn = true
	mustStore(t, s, entries(4, 4, 2))
	if entry, values := isNewFormat(4); !entry || !values {
		t.Fatalf("no checksums: entry %v, values %v", entry, values)
	}
	must(t, s.Close())

	// Checksums stay on, also through a migration.
	cfg.Checksums, cfg.UseSegments = nil, true
	s, err = Open(cfg)
	must(t, err)
	defer s.Close()
	mustStore(t, s, entries(5, 5, 2))
	_, err = s.FindDamage()
	must(t, err)
	if _, id, _ := s.Identity(); id != "member" || s.Term() != 2 || string(s.vote.candidate) != "candidate" || !reflect.DeepEqual(s.Committed(), committed) {
		t.Fatalf("member %q, term %d, vote %v, %v", id, s.Term(), s.vote, s.Committed())
	}
}

func TestChecksumFormats(t *testing.T) {
	entry := withChecksum(&raft.Log{Index: 1, Term: 2, Type: raft.LogBarrier, Data: []byte("data")})
	values := stable{
		from: 3, committed: Committed{Index: 4, Term: 5, Configuration: []byte("c")},
		values: map[string][]byte{keyIdentity: []byte("i"), keyCurrentTerm: []byte("t"), keyVote: []byte("v")},
	}
	for want, got := range map[string][]byte{
		"01472b1db2": entry.Extensions,
		"020000000000000003000000000000000400000000000000050000000169000000017400000001760000000163f6726c3d": values.encode(),
		"000000000000000758e2d661": encodeNewest(7, true),
	} {
		if hex.EncodeToString(got) != want {
			t.Errorf("%x, want %s", got, want)
		}
	}
}
