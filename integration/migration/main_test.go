//go:build scenarios

package migration_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
)

// today is the path of this tree's command.
var today string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(binary string) int {
		today = binary
		return m.Run()
	}))
}

const bucket = "docs"

// store is a cluster of three metaservers and three blockservers that began with an old release.
type store struct {
	*cluster.Cluster
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	// old is the path of the release's command.
	old string
	// rootKey is the file of the key that encrypts the folders, if they are encrypted.
	rootKey string
	// objects has what the cluster has acknowledged.
	objects map[string][]byte
}

// startOld starts a release, with TLS and encryption if it has them, and stores objects of each size class.
func startOld(t *testing.T, release string) *store {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	s := &store{t: t, random: chance.New(t), old: cluster.BuildReleased(t, t.Context(), release), objects: map[string][]byte{}}
	cfg := cluster.Config{Binary: s.old, Released: true}
	if release != cluster.FirstRelease && release != cluster.SecondRelease {
		cfg.Secrets = t.TempDir()
		s.rootKey = filepath.Join(cfg.Secrets, "root.key")
	}
	s.Cluster, s.ctx = cluster.StartTest(t, cfg)
	for name, size := range map[string]int{"inline": 100, "one block": 200_000, "many blocks": 9 << 20} {
		s.must(s.put(s.old, name, size))
	}
	return s
}

func (s *store) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// try runs a command of any release against the cluster, and returns all its output.
func (s *store) try(binary string, input []byte, args ...string) (string, error) {
	cmd := s.Command(s.ctx, args...)
	cmd.Path, cmd.Stdin = binary, bytes.NewReader(input)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s %q: %w: %s", filepath.Base(binary), args, err, out)
	}
	return string(out), err
}

func (s *store) run(binary string, args ...string) string {
	s.t.Helper()
	out, err := s.try(binary, nil, args...)
	s.must(err)
	return out
}

func (s *store) awaitSuccess(binary string, args ...string) {
	s.t.Helper()
	var err error
	if !wait.For(func() bool {
		_, err = s.try(binary, nil, args...)
		return err == nil
	}) {
		s.t.Fatal(err)
	}
}

// awaitOutput repeats one of today's commands until it prints all parts, whatever its exit code.
func (s *store) awaitOutput(args string, parts ...string) {
	s.t.Helper()
	var out string
	if !wait.For(func() bool {
		out, _ = s.try(today, nil, strings.Fields(args)...)
		return containsAll(out, parts...)
	}) {
		s.t.Fatalf("ashlar %s does not print %q:\n%s", args, parts, out)
	}
}

func containsAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

func (s *store) put(binary, name string, size int) error {
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(s.random.Uint32())
	}
	_, err := s.try(binary, content, "put", "-", bucket+"/"+name)
	if err == nil {
		s.objects[name] = content
	}
	return err
}

// checkObjects reads every acknowledged object with today's SDK.
func (s *store) checkObjects() {
	s.t.Helper()
	sdk, err := s.Client(s.ctx)
	s.must(err)
	defer func() { _ = sdk.Close() }()
	for _, name := range slices.Sorted(maps.Keys(s.objects)) {
		r, err := sdk.Get(s.ctx, bucket, name)
		s.must(err)
		got, err := io.ReadAll(r)
		_ = r.Close()
		if err != nil || !bytes.Equal(got, s.objects[name]) {
			s.t.Fatalf("%s has %d bytes, which differ from the %d that were stored: %v", name, len(got), len(s.objects[name]), err)
		}
	}
}

func (s *store) killAll() {
	for _, m := range s.Members() {
		m.Kill()
	}
}

func (s *store) start(binary string, members ...*cluster.Member) {
	s.t.Helper()
	for _, m := range members {
		s.must(m.Upgrade(binary))
	}
}

// level returns the feature level that a release's command reports; 0 if it fails.
func (s *store) level(binary string) uint32 {
	cmd := s.Command(s.ctx, "status", "-o", "json")
	cmd.Path = binary
	out, _ := cmd.Output()
	var status struct {
		Level uint32 `json:"feature_level"`
	}
	_ = json.Unmarshal(out, &status)
	return status.Level
}

// checkMigrated requires a store that has all its objects, takes changes, and whose metadata agrees with its disks.
func (s *store) checkMigrated() {
	s.t.Helper()
	wait.Within(s.t, s.ctx, "the migration to end", func() bool { return s.level(today) == featurelevel.Floor })
	s.must(s.put(today, "after the migration", 200_000))
	s.checkObjects()
	s.awaitSuccess(today, "verify")
}

// folderFormat returns the format of a metaserver's folder. A release refuses a format above its feature level.
func (s *store) folderFormat(m *cluster.Member) uint32 {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(m.Data, "ashlar-meta.json"))
	s.must(err)
	var identity struct{ Format uint32 }
	s.must(json.Unmarshal(text, &identity))
	return identity.Format
}
