package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/integration/tier"
)

// listCommandsWhere returns the paths, without the program's name, of the commands that match.
func listCommandsWhere(c *cobra.Command, matches func(*cobra.Command) bool) (paths []string) {
	if c.HasParent() && matches(c) {
		paths = append(paths, strings.TrimPrefix(c.CommandPath(), "ashlar "))
	}
	for _, sub := range c.Commands() {
		paths = append(paths, listCommandsWhere(sub, matches)...)
	}
	return paths
}

// flagsOfMinutes are the flags with a period that take 6m, by their reasons.
var flagsOfMinutes = map[string][]string{
	"nobody waits or polls for months": {
		"connect-timeout", "stall", "stall-timeout", "stop-wait", "wait", "retry-for", "down-after", "away-after", "every", "duration",
		"slower-than", "backup-every",
	},
	"less than an hour is refused":                           {"scrub-within", "max-session"},
	"an export runs all the same, and lets no run expire":    {"keep"},
	"only tests use it, and they need short periods with it": {"clock-offset", "certificate-lifetime", "listen-first", "notify-every"},
}

func TestEveryPeriodRefusesLoneMinutes(t *testing.T) {
	var exempt []string
	for _, names := range flagsOfMinutes {
		exempt = append(exempt, names...)
	}
	checked := 0
	listCommandsWhere(testRoot(), func(cmd *cobra.Command) bool {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			kind, _ := pflag.UnquoteUsage(f)
			isPeriod := f.Value.Type() == "duration" || slices.Contains([]string{"time", "duration", "moment"}, kind)
			if !isPeriod || f.Hidden || slices.Contains(exempt, f.Name) {
				return
			}
			checked++
			for _, value := range []string{"6m", "0h6m"} { // The second leaves the command fit for its next flag.
				if err := f.Value.Set(value); err != nil {
					t.Fatalf("%s --%s %s: %v", cmd.CommandPath(), f.Name, value, err)
				}
				if err := config.RefuseAmbiguous(cmd); (err != nil) != (value == "6m") {
					t.Errorf("%s --%s %s: %v; list the flag in package literal, or exempt it here", cmd.CommandPath(), f.Name, value, err)
				}
			}
		})
		return false
	})
	if t.Logf("%d flags", checked); checked == 0 {
		t.Error("no flag takes a period")
	}
}

// typist runs command lines against a cluster of its own.
type typist struct {
	*testing.T
	cluster *ashlartest.Cluster
}

func startTypist(t *testing.T) typist {
	tier.Need(t, tier.CI)
	t.Parallel()
	return typist{t, ashlartest.Start(t, ashlartest.WithMetaservers(1))}
}

func (y typist) expect(want int, line string) string {
	y.Helper()
	code, stdout, stderr := runCommand(y.T, nil, append(strings.Fields(line), "--endpoints", y.cluster.Endpoints()[0])...)
	if code != want {
		y.Fatalf("ashlar %s: exit %d, want %d: %s%s", line, code, want, stdout, stderr)
	}
	return stdout + stderr
}

func (y typist) put(bucket, content string, names ...string) {
	for _, name := range names {
		if _, err := y.cluster.Client().Put(y.Context(), bucket, name, strings.NewReader(content)); err != nil {
			y.Fatal(err)
		}
	}
}

// destroyingLines delete or replace the place BUCKET/log.
var destroyingLines = map[string]string{
	"rm":               "rm -r BUCKET/log",
	"mv":               "mv -r ashlar://BUCKET/log ashlar://BUCKET/moved",
	"cp":               "cp -r ashlar://BUCKET/other ashlar://BUCKET/log",
	"sync":             "sync ashlar://BUCKET/other ashlar://BUCKET/log --delete",
	"trash empty":      "trash empty BUCKET/log",
	"snapshot restore": "snapshot restore BUCKET/log before",
	"import":           "import EXPORT BUCKET/log --overwrite",
}

// harmlessPlaces are the other commands that take a place, by their reasons.
var harmlessPlaces = map[string][]string{
	"it only reads":                                         {"du", "estimate", "explain", "export ls", "find", "get", "key can", "ls", "share", "stat", "tag get", "trace", "watch"},
	"it takes one object":                                   {"lock", "tag rm", "tag set", "undelete"},
	"it writes only the names of its files":                 {"put"},
	"it shares the job of snapshot restore, and its folder": {"undo"},
	"it sets S3's filter, which is a bare prefix":           {"webhook subscribe"},
}

func TestEveryPlaceSparesItsNeighbors(t *testing.T) {
	y := startTypist(t)
	takesPlace := regexp.MustCompile(`BUCKET\[?/|FROM TO`)
	paths := listCommandsWhere(testRoot(), func(c *cobra.Command) bool { return takesPlace.MatchString(c.Use) })
	for _, harmless := range harmlessPlaces {
		paths = slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(harmless, path) })
	}
	for _, path := range paths {
		if destroyingLines[path] == "" {
			t.Errorf("ashlar %s takes a place, and is neither checked nor exempt", path)
		}
	}
	for path, line := range destroyingLines {
		bucket, export := "for-"+strings.ReplaceAll(path, " ", "-"), t.TempDir()
		names := []string{"log/a", "log.txt", "logbook/a", "other/a"}
		y.expect(app.ExitOK, "bucket create "+bucket+" --trash 7d")
		y.put(bucket, "old", names...)
		y.expect(app.ExitOK, "snapshot create "+bucket+" before")
		if path == "import" {
			y.expect(app.ExitOK, "export "+export+" --bucket "+bucket)
		}
		y.put(bucket, "new", names...)
		y.expect(app.ExitOK, strings.NewReplacer("BUCKET", bucket, "EXPORT", export).Replace(line))
		for _, neighbor := range []string{"log.txt", "logbook/a"} {
			if got := y.expect(app.ExitOK, "get "+bucket+"/"+neighbor+" -"); got != "new" || y.countTrash(bucket, neighbor) != 1 {
				t.Errorf("ashlar %s has changed %s, or its trash; the object has %q", line, neighbor, got)
			}
		}
	}

	for _, content := range []string{"1", "2", "3"} {
		y.put("for-trash-empty", content, "log")
	}
	if said := y.expect(app.ExitOK, "trash empty for-trash-empty/log"); !strings.Contains(said, "2 objects") || y.countTrash("for-trash-empty", "log") != 2 {
		t.Errorf("the versions of the object log must go, and only they: %s", said)
	}
	if y.expect(app.ExitOK, "trash empty for-trash-empty/log*"); y.countTrash("for-trash-empty", "log") != 0 {
		t.Error("a star must select all names that begin so")
	}
	if said := y.expect(app.ExitUsage, "import http://"+y.cluster.Endpoints()[0]+" docs/log --delete"); !strings.Contains(said, "is ambiguous") {
		t.Errorf("an import from a store: %s", said)
	}
	takesRule := func(c *cobra.Command) bool { return strings.Contains(c.Flags().FlagUsages(), "BUCKET/PREFIX") }
	if paths := listCommandsWhere(testRoot(), takesRule); !slices.Equal(paths, []string{"replicate"}) {
		t.Errorf("the flags of %q take a place, and only those of replicate are checked", paths)
	}
	for _, flag := range []string{"--include", "--exclude"} {
		if said := y.expect(app.ExitUsage, "replicate --from "+y.cluster.Endpoints()[0]+" "+flag+" docs/log"); !strings.Contains(said, "is ambiguous") {
			t.Errorf("replicate %s: %s", flag, said)
		}
	}
}

func (y typist) countTrash(bucket, prefix string) (n int) {
	for _, err := range y.cluster.Client().ListDeleted(y.Context(), bucket, client.WithPrefix(prefix)) {
		if err != nil {
			y.Fatal(err)
		}
		n++
	}
	return n
}

// linesWithKey name the key KEY.
var linesWithKey = map[string]string{
	"key revoke": "key revoke KEY",
	"key rotate": "key rotate KEY",
	"key set":    "key set KEY --name other",
	"key show":   "key show KEY",
	"key can":    "key can KEY s3:GetObject docs/a",
	"limit set":  "limit set --key KEY --requests 1",
	"limit rm":   "limit rm --key KEY",
	"feed hold":  "feed hold docs reader --reader-key KEY",
	"trace":      "trace --key KEY",
}

func TestEveryKeyNameRefusesATwin(t *testing.T) {
	y := startTypist(t)
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte("twin:a-secret-for-this-test-only"), 0o600); err != nil {
		t.Fatal(err)
	}
	y.expect(app.ExitOK, "bucket create docs --feed 1d")
	y.expect(app.ExitOK, "key import "+file+" --name first --allow read:docs")
	y.expect(app.ExitOK, "key create --name twin --allow read:docs")
	takesKey := regexp.MustCompile(`ID\|NAME|^can KEY |\bid or name\b`)
	for _, path := range listCommandsWhere(testRoot(), func(c *cobra.Command) bool { return takesKey.MatchString(c.Use + c.Flags().FlagUsages()) }) {
		if linesWithKey[path] == "" {
			t.Errorf("ashlar %s takes the name of a key, and is not checked", path)
		} else if said := y.expect(app.ExitUsage, strings.ReplaceAll(linesWithKey[path], "KEY", "twin")); !strings.Contains(said, "id:twin") {
			t.Errorf("ashlar %s: %s", path, said)
		}
	}
	y.expect(app.ExitOK, "key revoke id:twin")
	y.expect(app.ExitOK, "key revoke twin")
}
