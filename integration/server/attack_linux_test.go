//go:build scenarios

package server

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	attackPage = "../../docs/recover/attack.md"
	// The operator replaces these examples of the page by what the commands have printed.
	exampleTime, exampleUndo = "2026-11-24 03:12:09-05:00", "before-restore-20261124T141503Z"
	printedTime              = `(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d[-+]\d\d:\d\d)`
	printedWayBack           = "run `ashlar snapshot restore photos/ (\\S+)`"
)

// victim is an operator who types the commands of the page into a shell.
type victim struct {
	*Machine
	attack *Attack
	page   string
}

func newVictim(t *testing.T, operator *Machine, gateway Started, objects int, settings ...string) *victim {
	operator.Run(append([]string{"bucket", "create", "photos"}, settings...)...)
	operator.Run("gc", "set", "--audit-rows", fmt.Sprint(max(20, objects/10)))
	honest, thief := operator.CreateKey(gateway, "app", "all:photos"), operator.CreateKey(gateway, "laptop", "all:photos")
	return &victim{Machine: operator, attack: NewAttack(t, "photos", objects, honest, thief), page: manual.Read(t, attackPage)}
}

func newVictimOfServer(t *testing.T, objects int, settings ...string) *victim {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	return newVictim(t, m, m.Start("disk"), objects, settings...)
}

// setZone gives the operator a time zone whose offset changes at a time. The format is TZif, version 1 (RFC 8536).
func (v *victim) setZone(before, after time.Duration, change time.Time) {
	file := append([]byte("TZif"), make([]byte, 16)...)
	// The counts are those of UT flags, standard flags, leap seconds, transitions, types and characters.
	for _, n := range []int64{0, 0, 0, 1, 2, 4, change.Unix()} {
		file = binary.BigEndian.AppendUint32(file, uint32(n))
	}
	file = append(file, 1)
	for _, offset := range []time.Duration{before, after} {
		file = append(binary.BigEndian.AppendUint32(file, uint32(offset/time.Second)), 0, 0)
	}
	path := filepath.Join(v.Dir, "zone")
	must(v.t, os.WriteFile(path, append(file, "LOC\x00"...), 0o600))
	v.Env = append(v.Env, "TZ="+path)
}

// try types one command. A reader that stops early, such as head, is no failure.
func (v *victim) try(command string) (string, error) {
	shell := *v.Machine
	shell.binary = "bash"
	out, err := shell.Command("-o", "pipefail", "-c", `ashlar() { "$0" "$@" || test $? = 141; }; `+command, v.binary).CombinedOutput()
	return string(out), err
}

func (v *victim) listCommands(heading string) (commands []string) {
	section := manual.WithoutSubsections(manual.Section(v.t, v.page, heading))
	for _, found := range regexp.MustCompile(`(?m)^\$ (.*)$`).FindAllStringSubmatch(section, -1) {
		commands = append(commands, found[1])
	}
	return commands
}

// follow types the commands below a heading, and returns their output.
func (v *victim) follow(heading string) (output string) {
	v.t.Helper()
	for _, command := range v.listCommands(heading) {
		out, err := v.try(command)
		lines := slices.Collect(strings.Lines(out))
		if len(lines) > 24 {
			lines = slices.Concat(lines[:4], []string{"…\n"}, lines[len(lines)-4:])
		}
		if v.t.Logf("$ %s\n%s", command, strings.Join(lines, "")); err != nil {
			v.t.Fatal(err)
		}
		output += out
	}
	return output
}

// paste replaces an example of the page.
func (v *victim) paste(example, printed string) {
	v.t.Helper()
	expect(v.t, v.page, example)
	v.page = strings.ReplaceAll(v.page, example, printed)
}

// stopAttack follows the first two steps, and returns the time of the first change as it was printed.
func (v *victim) stopAttack() string {
	v.t.Helper()
	findMatch(v.t, v.follow("1. Find the key"), `with the key (\S+) \(laptop\); from .*\n(?:the log .*\n)?$`)
	v.follow("2. Revoke the key")
	v.attack.AwaitRefusal()
	rows := v.follow("Find the first change")
	first := findMatch(v.t, rows, printedTime+` +(?:overwrite|delete) `)
	expect(v.t, findMatch(v.t, rows, `(?m)^\d(.*)$`), first, "dropped from the log")
	v.paste(exampleTime, first)
	return first
}

// undo follows the page from the undo to its end.
func (v *victim) undo() {
	v.t.Helper()
	out := v.follow("3. Undo its changes")
	expect(v.t, out, "restore  2026/00000.jpg", "delete   "+ransomNote, fmt.Sprintf("%d objects restored", v.attack.objects))
	if strings.Contains(out, "uploads/") {
		v.t.Error("the undo lists objects of the honest program")
	}
	v.paste(exampleUndo, findMatch(v.t, out, printedWayBack))
	v.finish()
}

// restore follows the page from the restore of the whole bucket to its end.
func (v *victim) restore() {
	v.t.Helper()
	out := v.follow("Restore the whole bucket")
	expect(v.t, out, "restore  2026/00000.jpg", "delete   "+ransomNote, "delete   uploads/0.jpg", fmt.Sprintf("%d objects restored", v.attack.objects),
		"from the hour before that time")
	v.finishRestore(out)
}

func (v *victim) finishRestore(restored string) {
	v.t.Helper()
	v.attack.CheckRestored()
	v.paste(exampleUndo, findMatch(v.t, restored, printedWayBack))
	v.follow("Keep what others have written")
	v.finish()
}

func (v *victim) finish() {
	v.t.Helper()
	expect(v.t, v.follow("Look for what the attacker has left"), "key-revoked")
	v.follow("Finish")
	v.attack.CheckRestoredWithUploads()
}

func TestAttackOnALockedBucket(t *testing.T) {
	v := newVictimOfServer(t, 10_000, "--lock", "--retention", "compliance:30d")
	v.setZone(-5*time.Hour, -5*time.Hour, time.Now())
	v.attack.Strike()
	expect(t, v.stopAttack(), "-05:00")
	v.undo()
}

// The roles are separate here, with TLS and required keys.
func TestAttackOnABucketWithATrash(t *testing.T) {
	c := newSingleRoles(t)
	c.startMetaserver(c.addMachine("meta"), "meta")
	for _, name := range []string{"one", "two", "three"} {
		c.startBlockserver(c.addMachine(name), "--data", "blocks", "--format", "--zone", name)
	}
	gateway := c.addMachine("gateway")
	gateway.LaunchRole("s3", "--listen", gateway.Address, "--join", c.admin(), "--token", c.createToken("gateway"))
	v := newVictim(t, c.operator, Started{Endpoint: "https://" + gateway.Address + ":7480"}, 100, "--trash", "7d")
	const kathmandu = 5*time.Hour + 45*time.Minute
	v.setZone(kathmandu, kathmandu, time.Now())
	v.attack.Strike()
	expect(t, v.stopAttack(), "+05:45")
	v.undo()
}

func TestAttackWhileTheClocksChange(t *testing.T) {
	for _, c := range []struct {
		name, setting string
		before, after time.Duration
		// isEarly puts the change just before the attack's first change, and otherwise it comes just after.
		isEarly bool
		printed string
	}{
		{"back, during the attack", "--versioning=enabled", 2 * time.Hour, time.Hour, false, "+02:00"},
		{"back, before the attack", "--trash=7d", -7 * time.Hour, -8 * time.Hour, true, "-08:00"},
		{"forward, during the attack", "--lock", 12 * time.Hour, 13 * time.Hour, false, "+12:00"},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := newVictimOfServer(t, 100, c.setting)
			v.attack.Strike()
			change := v.attack.Began
			if !c.isEarly {
				change = time.Now().Truncate(time.Second)
			}
			v.setZone(c.before, c.after, change)
			first := v.stopAttack()
			expect(t, first, c.printed)
			expect(t, v.Run("audit", "--kind", "key-revoked"), fmt.Sprintf("%+03d:00", c.after/time.Hour))
			if c.after < c.before {
				out, _ := v.try(strings.Replace(v.listCommands("Restore the whole bucket")[1], c.printed, "", 1))
				expect(t, out, "twice", first)
			}
			v.restore()
		})
	}
}

func TestAttackOnABucketWithOnlySnapshots(t *testing.T) {
	v := newVictimOfServer(t, 100)
	v.Run("snapshot", "create", "photos", "monday")
	v.attack.Strike()
	v.stopAttack()
	for _, heading := range []string{"3. Undo its changes", "Restore the whole bucket"} {
		out, err := v.try(v.listCommands(heading)[0])
		if t.Log(out); err == nil {
			t.Fatal("the time was accepted")
		}
		expect(t, out, "monday")
	}
	v.finishRestore(v.follow("Restore a snapshot"))
}
