package metaserver_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// startThree returns a group whose first server is stopped, and has no Join and no Token. Run has used its folder.
func startThree(t *testing.T, keys atrest.Keys) (g *keyedGroup, first metaserver.Config) {
	g = startKeyedGroup(t, keys)
	g.add(g.newcomer("second", keys))
	g.add(g.newcomer("third", keys))
	g.connect(1)
	g.stop(0)
	first = g.configs[0]
	_, stop := g.runUntilReady(first)
	wait.Until(t, "the peers to be saved", func() bool {
		saved, _ := os.ReadFile(filepath.Join(first.Dir, "ashlar-peers.json"))
		return bytes.Contains(saved, []byte(g.servers[2].AdminAddr()))
	})
	stop()
	return g, first
}

// runUntilReady calls Run, and returns its server once that votes.
func (g *keyedGroup) runUntilReady(cfg metaserver.Config) (s *metaserver.Server, stop func()) {
	g.t.Helper()
	ctx, cancel := context.WithCancel(g.context())
	ready, ended := make(chan *metaserver.Server, 1), make(chan error, 1)
	cfg.Beside = func(ctx context.Context, s *metaserver.Server) {
		select {
		case <-s.Ready():
			ready <- s
		case <-ctx.Done():
		}
	}
	go func() { ended <- metaserver.Run(ctx, cfg) }()
	select {
	case s = <-ready:
	case err := <-ended:
		g.t.Fatalf("the server has ended: %v", err)
	}
	return s, func() {
		cancel()
		if err := <-ended; err != nil {
			g.t.Error(err)
		}
	}
}

// overwrite damages the files that match pattern.
func overwrite(t *testing.T, dir, pattern string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(paths) == 0 {
		t.Fatalf("%s has no %s", dir, pattern)
	}
	for _, path := range paths {
		write(t, path, bytes.Repeat([]byte{0x5a}, 200))
	}
}

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// giveNewID does the first step of a rebuild.
func giveNewID(t *testing.T, dir string) {
	path := filepath.Join(dir, "ashlar-meta.json")
	body, err := os.ReadFile(path)
	mustDo(t, err)
	var id map[string]any
	mustDo(t, json.Unmarshal(body, &id))
	id["server"], id["formed"], id["bootstrap"] = securerandom.ID(), false, false
	body, err = json.Marshal(id)
	mustDo(t, err)
	write(t, path, body)
	write(t, filepath.Join(dir, metadamage.NoteFile), nil)
}

const tableManifests = "replica/state/*/MANIFEST*"

func TestDamagedMemberIsRebuiltFromItsPeers(t *testing.T) {
	t.Parallel()
	damages := map[string]func(t *testing.T, dir string){
		"table":    func(t *testing.T, dir string) { overwrite(t, dir, tableManifests) },
		"log":      func(t *testing.T, dir string) { overwrite(t, dir, "replica/raft.db") },
		"identity": func(t *testing.T, dir string) { overwrite(t, dir, "ashlar-meta.json") },
		"table and CA": func(t *testing.T, dir string) {
			overwrite(t, dir, tableManifests)
			overwrite(t, dir, authorityFile)
		},
		"crash before the move": func(t *testing.T, dir string) {
			overwrite(t, dir, "replica/raft.db")
			giveNewID(t, dir)
		},
		"crash before the move, with an intact log": giveNewID,
		"lost replica": func(t *testing.T, dir string) {
			mustDo(t, os.Rename(filepath.Join(dir, "replica"), filepath.Join(dir, "meta.damaged-1")))
			write(t, filepath.Join(dir, metadamage.NoteFile), nil)
		},
		"lost replica and identity": func(t *testing.T, dir string) {
			mustDo(t, os.Rename(filepath.Join(dir, "replica"), filepath.Join(dir, "meta.damaged-1")))
			overwrite(t, dir, "ashlar-meta.json")
		},
	}
	for name, damage := range damages {
		t.Run(name, func(t *testing.T) {
			if name != "table" {
				tier.Need(t, tier.Full)
			}
			t.Parallel()
			g, first := startThree(t, newRootKeys())
			old, err := metaserver.Folder{Dir: first.Dir, Keys: first.Keys}.ReadGroup()
			mustDo(t, err)
			damage(t, first.Dir)

			s, stop := g.runUntilReady(first)
			defer stop()
			g.expectPlanted(s)
			members := g.leader().Status().Members
			isWrong := func(m replica.Member) bool { return !m.Voter || m.ID == old.Self }
			if len(members) != 3 || slices.ContainsFunc(members, isWrong) {
				t.Errorf("the members are %+v, and the old id is %s", members, old.Self)
			}
			if aside, _ := metadamage.ListAside(filepath.Join(first.Dir, "meta")); len(aside) != 1 {
				t.Errorf("moved aside: %v", aside)
			}
			if parts := findPlanted(t, first.Dir); len(parts) > 0 {
				t.Errorf("the encrypted folder shows %v", parts)
			}
		})
	}
}

func TestDamagedMemberIsNotRebuilt(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(g *keyedGroup, first metaserver.Config)
		says    string
	}{
		"without a quorum": {func(g *keyedGroup, _ metaserver.Config) { g.stop(2) }, "was not rebuilt"},
		"after its removal": {func(g *keyedGroup, first metaserver.Config) {
			old, _ := (metaserver.Folder{Dir: first.Dir}).ReadGroup()
			g.mustCall(protocol.PathMemberRemove, &pb.MemberRemoveRequest{Id: old.Self, AcceptRisk: true}, &pb.MemberRemoveAnswer{})
		}, "was removed"},
		"while it has its old id": {func(_ *keyedGroup, first metaserver.Config) {
			mustDo(t, os.Mkdir(filepath.Join(first.Dir, "ashlar-meta.json"+durablefile.TempSuffix), 0o700))
		}, "is a directory"},
		"a fourth time": {func(g *keyedGroup, first metaserver.Config) {
			for _, n := range "123" {
				write(t, filepath.Join(first.Dir, "meta.damaged-"+string(n), "raft.db"), nil)
			}
		}, "keeps damaging"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g, first := startThree(t, atrest.Keys{})
			c.prepare(g, first)
			identity, _ := os.ReadFile(filepath.Join(first.Dir, "ashlar-meta.json"))
			overwrite(t, first.Dir, tableManifests)

			err := metaserver.Run(g.context(), first)
			if err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("Run returns %v", err)
			}
			after, _ := os.ReadFile(filepath.Join(first.Dir, "ashlar-meta.json"))
			if _, err := os.Stat(filepath.Join(first.Dir, "replica", "raft.db")); err != nil || !bytes.Equal(identity, after) {
				t.Errorf("the folder was changed: %v, %s", err, after)
			}
		})
	}
}

func TestOnlyMemberKeepsItsDamagedFiles(t *testing.T) {
	t.Parallel()
	g := startKeyedGroup(t, atrest.Keys{})
	g.stop(0)
	cfg := g.configs[0]
	overwrite(t, cfg.Dir, tableManifests)
	for range 2 { // the second start finds the note of the first
		if err := metaserver.Run(g.context(), cfg); metadamage.Of(err) == nil {
			t.Errorf("Run returns %v", err)
		}
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, "meta.damaged-1")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the only copy was moved aside: %v", err)
	}
}

func TestForeignFolderIsNotTakenForADamagedOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "replica", "notes.txt"), []byte("mine"))
	err := metaserver.Run(t.Context(), metaserver.Config{Dir: dir, Join: []string{ownHost() + ":1"}})
	if files := readFiles(t, dir); err == nil || metadamage.Of(err) != nil || len(files) != 1 {
		t.Errorf("Run returns %v, and leaves %v", err, files)
	}
}

func TestSurvivorThatLacksRowsBeginsNoGroup(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g, cfg := startThree(t, atrest.Keys{})
	g.stop(1)
	g.stop(2)
	manifests, _ := filepath.Glob(filepath.Join(cfg.Dir, tableManifests))
	rows, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Dir(manifests[0])})
	mustDo(t, err)
	var losses []state.Mutation
	mustDo(t, rows.Scan(nil, nil, func(key, _ []byte) bool {
		if bytes.Contains(key, []byte(plantedName)) {
			losses = append(losses, state.Mutation{Key: slices.Clone(key), Delete: true})
		}
		return true
	}))
	mustDo(t, rows.Write(losses))
	mustDo(t, rows.Sync())
	mustDo(t, rows.Close())
	write(t, filepath.Join(cfg.Dir, metadamage.NoteFile), nil)

	ctx, cancel := context.WithCancel(g.context())
	defer cancel()
	cfg.RecoverFromSurvivor, cfg.AcceptLoss, cfg.OnReady = true, true, cancel
	if err := metaserver.Run(ctx, cfg); metadamage.Of(err) == nil {
		t.Errorf("without %d rows, Run returns %v", len(losses), err)
	}
}
