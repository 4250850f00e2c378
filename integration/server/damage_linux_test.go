//go:build scenarios

package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// storeBed is a single machine with objects before and after a backup.
type storeBed struct {
	*Machine
	folders, line, keys []string
	client              *s3test.Client
	load                *Load
}

// newStoreBed takes the server's command line. The word encrypted stands for the flags of a root key.
func newStoreBed(t *testing.T, line string) *storeBed {
	t.Helper()
	b := &storeBed{Machine: NewMachine(t, ashlar, nil)}
	for word := range strings.FieldsSeq(line) {
		if word == "encrypted" {
			b.Run("root-key", "new", "root.key")
			b.keys = []string{"--root-key-command", "cat root.key"}
			continue
		}
		b.line = append(b.line, word)
		if !strings.HasPrefix(word, "-") {
			b.folders = append(b.folders, word)
		}
	}
	b.line = append(b.line, b.keys...)
	first := b.Start(b.line...)
	b.client = b.S3(first, first.Key())
	b.load = NewLoad(t, b.client)
	b.load.Write(b.client, 4)
	b.Run("cluster", "backup", "--into-blocks")
	b.load.Write(b.client, 4)
	return b
}

func (b *storeBed) shell(script string) string {
	b.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = b.Dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

func (b *storeBed) save() { b.shell("tar -cSf saved.tar home " + strings.Join(b.folders, " ")) }

func (b *storeBed) putBack() {
	b.Kill()
	b.shell("rm -rf home " + strings.Join(b.folders, " ") + "; tar -xf saved.tar")
}

func (b *storeBed) rebuildLine(flags ...string) []string {
	line := slices.Concat([]string{"rebuild"}, b.keys, flags)
	for _, f := range b.folders {
		line = append(line, "--data", f)
	}
	return line
}

func (b *storeBed) tryStart() bool {
	b.Launch(b.line...)
	wait.Until(b.t, "the server serves or ends", func() bool { return strings.Contains(b.Output(), `"endpoint"`) || !b.IsRunning() })
	return b.IsRunning()
}

// recover starts the server, after a rebuild if it asks for one. It returns what that has printed.
func (b *storeBed) recover() (printed string) {
	b.t.Helper()
	if !b.tryStart() && !(strings.Contains(b.Log(), "The next start") && b.tryStart()) {
		expect(b.t, b.Log(), "ashlar rebuild")
		printed = b.Run(b.rebuildLine("--accept-loss")...)
		b.Start(b.line...)
	}
	b.load.Verify(b.client)
	written := b.load.written()
	b.load.Write(b.client, 2)
	b.load.acknowledged = written
	return printed
}

const emptyManifests = "truncate -s 0 a/meta/replica/state/*/MANIFEST-*"

func TestDamagedTableOfTheOnlyDiskIsRebuiltAtTheStart(t *testing.T) {
	t.Parallel()
	b := newStoreBed(t, "a")
	b.Stop()
	const sums = "; find . -type f | sort | xargs cksum"
	before := b.shell(emptyManifests + "; cd a/meta" + sums)
	if printed := b.recover(); printed != "" {
		t.Errorf("it took a command:\n%s", printed)
	}
	if after := b.shell("cd a/meta.damaged-1" + sums); after != before {
		t.Errorf("the old files were\n%s\nand are\n%s", before, after)
	}
	awaitStatus(b.Machine, "nothing is paused", func(s status) bool { return len(s.Paused) == 0 })
}

func TestDamagedFilesLoseNothing(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	type damage struct {
		script       string
		needsConsent bool
	}
	for line, cases := range map[string][]damage{
		"a encrypted": {
			{"rm -r a/meta/replica/state a/meta/replica/snapshots", false},
			{": >a/meta/ashlar-meta.json; : >a/meta/ashlar-authority.pem", false},
			{": >a/ashlar-server.json; rm -r home", false},
			{": >a/blocks/data/ashlar-disk.json; rm -r a/blocks/tmp", false},
			{": >a/blocks/data/ashlar-acks; : >a/login.pem", false},
			{": >a/meta/replica/raft.db; " + emptyManifests, true},
			{"rm -r a/meta/replica/log", true},
		},
		"a b --raft-log=database": {
			{": >a/meta/replica/raft.db; rm b/ashlar-server.json", false},
			{emptyManifests + "; rm -r b/meta; dd if=/dev/zero of=a/meta/replica/raft.db bs=8k count=1 conv=notrunc", true},
		},
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			b := newStoreBed(t, line)
			b.Stop()
			b.save()
			for _, c := range cases {
				t.Log(c.script)
				b.shell(c.script)
				if printed := b.recover(); (printed != "") != c.needsConsent {
					t.Errorf("%s: the rebuild has printed %q", c.script, printed)
				}
				b.putBack()
			}
		})
	}
}

func TestDamageToAnyFileLosesNothing(t *testing.T) {
	tier.Need(t, tier.Release)
	isBlock := regexp.MustCompile(`/[0-9a-f]{64}$|ballast`).MatchString
	for _, line := range []string{"a", "a encrypted --raft-log=database", "a b"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			b := newStoreBed(t, line)
			random := rand.New(rand.NewPCG(b.load.seed, 0))
			b.Stop()
			b.Start(b.line...) // the table gets an SSTable
			b.Stop()
			b.save()
			for _, name := range slices.DeleteFunc(strings.Fields(b.shell("find a -type f -size +0 | sort")), isBlock) {
				path := filepath.Join(b.Dir, name)
				content := []byte(readFile(t, path))
				at, how := random.IntN(max(1, len(bytes.TrimRight(content, "\x00")))), random.IntN(4)
				t.Run(fmt.Sprintf("%s %s %d", name, []string{"removed", "cut at", "flipped at", "flipped at"}[how], at), func(inner *testing.T) {
					b.t, b.load.t = inner, inner
					defer func() {
						if inner.Failed() {
							inner.Log(b.Log())
						}
						b.t, b.Quiet = t, true
						b.putBack()
					}()
					content[at] ^= 1 << random.IntN(8)
					switch how {
					case 0:
						must(inner, os.Remove(path))
					case 1:
						must(inner, os.Truncate(path, int64(at)))
					default:
						must(inner, os.WriteFile(path, content, 0o600))
					}
					b.recover()
				})
			}
		})
	}
}

func TestCopyOfABusyMachineIsRestored(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	lines, copies := []string{"a --raft-log=database", "a b c encrypted"}, 1
	if tier.Includes(tier.Release) {
		lines, copies = append(lines, "a", "a b", "a b encrypted --raft-log=database", "a --metadata-dir ssd"), 4
	}
	for _, line := range lines {
		t.Run(line, func(t *testing.T) {
			b := newStoreBed(t, line)
			random := rand.New(rand.NewPCG(b.load.seed, 0))
			for range copies {
				before := b.load.written()
				stop := b.load.Start(b.client)
				b.copySlowly(random)
				stop()
				b.Kill()
				b.shell("rm -r home " + strings.Join(b.folders, " ") + "; mv copy/* .")
				b.load.acknowledged = before
				t.Log(b.recover())
				b.load.Write(b.client, 4)
			}
		})
	}
}

// copySlowly lists the files, and copies them in a random order into the folder copy. Objects are stored in the middle
// of each log.
func (b *storeBed) copySlowly(random *rand.Rand) {
	var names []string
	for _, f := range b.folders {
		must(b.t, fs.WalkDir(os.DirFS(b.Dir), f, func(name string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				return os.MkdirAll(filepath.Join(b.Dir, "copy", name), 0o700)
			} else if err == nil && e.Type().IsRegular() && !strings.Contains(name, "ballast") {
				names = append(names, name)
			}
			return nil
		}))
	}
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for _, name := range names {
		const head = 8 << 10
		content, err := os.ReadFile(filepath.Join(b.Dir, name))
		if err != nil {
			continue
		}
		if ext := filepath.Ext(name); (ext == ".db" || ext == ".log") && len(content) > head {
			b.load.Write(b.client, 2)
			if later, _ := os.ReadFile(filepath.Join(b.Dir, name)); len(later) > head {
				copy(content[head:], later[head:])
			}
		}
		must(b.t, os.WriteFile(filepath.Join(b.Dir, "copy", name), content, 0o600))
	}
}

func TestRolledBackOrLostMetadataDiskComesFromTheBackup(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a --metadata-dir ssd")
	b.Stop()
	b.shell("cp -a ssd old")
	b.Start(b.line...)
	b.load.Write(b.client, 4)
	key := regexp.MustCompile(`\w{5}(-\w{5}){5}`).FindString(b.Run("cluster", "recovery-key"))
	wait.Until(t, "the spare secrets are erased", func() bool { return !hasSpareSecrets(b.Machine, "a") })
	saved := b.load.written()
	b.load.Write(b.client, 4)
	b.load.acknowledged = saved
	b.Stop()
	b.shell("rm -r ssd; mv old ssd; rm -f ssd/secrets.key; echo " + key + " >recovery.key")
	b.save()

	text, err := b.Try(b.rebuildLine("-o", "json")...)
	expect(t, fmt.Sprint(err), "exit status 4", "--accept-loss")
	var plan struct {
		Chosen struct{ Kind string }
		Report string
	}
	must(t, json.Unmarshal([]byte(text), &plan))
	expect(t, plan.Chosen.Kind, "backup")
	expect(t, readFile(t, plan.Report), "all changes after", "newer block")
	expect(t, b.recover(), "ashlar gc resume")
	awaitStatus(b.Machine, "nothing is deleted", func(s status) bool { return len(s.Paused) > 0 })

	b.putBack()
	b.shell("rm -r ssd; mkdir ssd")
	text, _ = b.Try(b.rebuildLine()...)
	expect(t, text, "each access key needs a new secret")
	b.Run(b.rebuildLine("--accept-loss", "--recovery-key-file", "recovery.key")...)
	b.recover()
	b.shell("test -d ssd/meta")

	b.putBack()
	b.shell("rm -r ssd/meta")
	b.Run(b.rebuildLine("--accept-loss")...)
	b.Start(b.line...)
	path, content := b.load.object(saved[len(saved)-2])
	if b.Run("get", path[1:], "-") != string(content) {
		t.Error("the object differs under the new CA")
	}
}

func TestRebuildIsRepeatableAndKeepsTheOwner(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a b")
	b.Stop()
	b.shell(emptyManifests + "; : >b/ashlar-server.json; rm a/ashlar-server.lock a/blocks/data/ashlar-lock b/blocks/data/ashlar-acks")
	// A user namespace may have no second user.
	hasOwner := syscall.Chown(filepath.Join(b.Dir, "a"), 4321, 4321) == nil
	if hasOwner {
		b.shell("chown -R 4321:4321 a b")
	}
	t.Log("the folders belong to another user:", hasOwner)
	expect(t, b.Run(b.rebuildLine()...), "nothing", "The metadata is rebuilt")
	if others := b.shell("find a b ! -user 4321 -o ! -group 4321"); hasOwner && others != "" {
		t.Errorf("these files have another owner:\n%s", others)
	}
	expect(t, b.Run(b.rebuildLine()...), "needs no rebuild")
	b.save()
	// Each step goes back to what a crash before one more rename leaves.
	steps := []string{"mv b/meta b/meta.rebuilt", "mv b/meta.damaged-1 b/meta", "mv a/meta.damaged-1 a/meta", "mv b/meta.rebuilt b/.rebuild-1"}
	for i := range steps {
		b.shell(strings.Join(steps[:i+1], "; "))
		b.recover()
		awaitStatus(b.Machine, "both disks vote", func(s status) bool { return s.voters() == 2 })
		b.shell("test -d a/meta.damaged-1 -a -d b/meta.damaged-1 -a ! -e b/.rebuild-1")
		b.putBack()
	}
}

func TestCopyIsNotRebuiltBesideItsOriginal(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a")
	_, err := b.Try(b.rebuildLine()...)
	expect(t, fmt.Sprint(err), "is in use")
	b.Stop()
	clone := &storeBed{Machine: NewMachine(t, ashlar, nil), folders: b.folders}
	clone.shell("cp -a '" + b.Dir + "/a' a; " + emptyManifests + "; cp -a a rebuilt")
	clone.Run("rebuild", "--data", "rebuilt")
	b.Start(b.line...)
	_, err = clone.Try(clone.rebuildLine("--accept-loss")...)
	for _, refusal := range []string{fmt.Sprint(err), clone.Refused("a"), clone.Refused("rebuilt")} {
		expect(t, refusal, "is running and has a leader")
	}
	b.load.Verify(b.client)
}

func TestNoGenerationStartsBesideANewerBackup(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b, other := newStoreBed(t, "a --zone=one"), NewMachine(t, ashlar, nil)
	other.Start(append(b.JoinWords(), "a", "--zone=two")...)
	b.Stop()
	b.shell("cp -a a/meta old")
	b.Start(b.line...)
	b.load.Write(b.client, 20)
	b.Run("cluster", "backup", "--into-blocks")
	other.Kill()
	b.Kill()
	b.shell("rm -r a/meta; mv old a/meta")
	b.Launch(b.line...)
	wait.Until(t, "the backup is named", func() bool {
		_, err := b.Try("cluster", "start-generation", "--yes")
		if err == nil {
			t.Fatal("the old metadata was preferred")
		}
		return strings.Contains(err.Error(), "newer backup, of version")
	})
	expect(t, b.Run("cluster", "start-generation", "--yes", "--accept-loss"), "started generation")
}

// The copy has passed the folders of the blocks before an object was stored, and reads all other files after that.
func TestCopyNamesObjectsWithoutBlocks(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := newStoreBed(t, "a")
	b.shell("mkdir early; cp -a a/blocks/data/?? early; head -c 1000000 /dev/urandom >late") // The journal would restore a smaller one.
	b.Run("put", "late", "load/late")
	b.Kill()
	b.shell("mv a original; cp -a original a; rm -r a/blocks/data/??; mv early/* a/blocks/data")
	b.recover()
	wait.Until(t, "the object is named", func() bool {
		text, _ := b.Try("scrub", "damaged")
		return strings.Contains(text, "late")
	})
}
