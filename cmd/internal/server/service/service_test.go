package service

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// makeLine takes flags in the form NAME=VALUE.
func makeLine(t *testing.T, role string, flags ...string) serviceLine {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("services have the paths of Unix")
	}
	given := Line{Role: role}
	for _, flag := range flags {
		name, value, _ := strings.Cut(flag, "=")
		given.Flags = append(given.Flags, Flag{Name: name, Value: value, IsInherited: name == "log-level", IsConfirmation: name == "format"})
	}
	return newServiceLine(given)
}

func TestServiceListsAllItsFolders(t *testing.T) {
	l := newServiceLine(Line{Role: "server", Flags: []Flag{{Name: "metadata-dir", Value: "/ssd"}}, Folders: []string{"/a=1TB", "/b"}})
	folders, err := l.listFolders(parseSettings(l.settings.applyTo("")))
	if err != nil || !slices.Equal(folders, []string{"/ssd", "/a", "/b"}) {
		t.Errorf("%v, %v", folders, err)
	}
}

func TestServiceSettings(t *testing.T) {
	l := makeLine(t, "blockserver", "data=/a", "data=/a,/b", "zone=old", `zone="rack" $1`, "log-level=debug",
		"token=secret", "format=true", "old-root-key-file=/old.key", "root-key-file=/new.key")
	const (
		kept   = "# A comment.\n#ASHLAR_BLOCKSERVER_DATA=/example\n"
		before = "\uFEFF" + kept + " ASHLAR_BLOCKSERVER_DATA=/old\r\nASHLAR_BLOCKSERVER_TOKEN=old\nASHLAR_OUTPUT=json\n" +
			"ASHLAR_BLOCKSERVER_ROOT_KEY_COMMAND=vault\nASHLAR_BLOCKSERVER_DATA=/older\nexport ASHLAR_BLOCKSERVER_LISTEN='host4'"
		want = kept + "ASHLAR_BLOCKSERVER_DATA=/a,/b\nASHLAR_BLOCKSERVER_LISTEN='host4'\n" +
			`ASHLAR_BLOCKSERVER_ZONE="\"rack\" \$1"` + "\nASHLAR_LOG_LEVEL=debug\nASHLAR_BLOCKSERVER_ROOT_KEY_FILE=/new.key\n"
	)
	for _, file := range []string{before, want} {
		if got := l.withoutOneStart(l.settings).applyTo(file); got != want {
			t.Errorf("the file is\n%s\nand not\n%s", got, want)
		}
	}
	if values := parseSettings(want); len(values) != 5 || values[l.variable("zone")] != `"rack" $1` || values[l.variable("listen")] != "host4" {
		t.Errorf("it is read as %q", values)
	}
	if l.once["token"] != "secret" || l.once["old-root-key-file"] != "/old.key" || !slices.Equal(l.confirmations, []string{"--format=true"}) {
		t.Errorf("for one start: %v and %v", l.once, l.confirmations)
	}
}

func TestAStoredBootstrapDoesNotOverruleAToken(t *testing.T) {
	for line, want := range map[string]string{"": "true", "join=host1 token=t": ""} {
		l := makeLine(t, "metaserver", strings.Fields(line)...)
		l.adoptOneStartSettings("ASHLAR_METASERVER_BOOTSTRAP=true\n", false)
		if l.once["bootstrap"] != want {
			t.Errorf("%s: %v", line, l.once)
		}
	}
}

func TestServiceComparesTheRunningSettings(t *testing.T) {
	s := roleService{serviceLine: makeLine(t, "blockserver", "zone=a"), stored: "ASHLAR_LOG_LEVEL=warn\n"}
	s.former.environment = "ASHLAR_BLOCKSERVER_ROOT_KEY_FILE=/run/credentials/key"
	const same = "ASHLAR_BLOCKSERVER_ZONE=a ASHLAR_LOG_LEVEL=warn"
	for environ, want := range map[string]bool{
		same + " HOME=/ ASHLAR_BLOCKSERVER_TOKEN=t " + s.former.environment: true,
		same + " ASHLAR_BLOCKSERVER_ZONE=b":                                 false,
		same + " ASHLAR_BLOCKSERVER_INSECURE=true":                          false,
		"ASHLAR_BLOCKSERVER_ZONE=a":                                         false,
	} {
		if s.hasSettings(parseSettings(strings.ReplaceAll(environ, " ", "\n"))) != want {
			t.Errorf("%s is not %v", environ, want)
		}
	}
}

func TestASecondRotationWithTheSameNamesIsAnotherLine(t *testing.T) {
	old := filepath.Join(t.TempDir(), "old.key")
	l := makeLine(t, "blockserver", "old-root-key-file="+old)
	digests := map[string]bool{}
	for _, day := range []int{1, 1, 2} {
		made := time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)
		if err := errors.Join(os.WriteFile(old, []byte("key"), 0o600), os.Chtimes(old, made, made)); err != nil {
			t.Fatal(err)
		}
		digests[l.digest()] = true
	}
	if len(digests) != 2 || makeLine(t, "blockserver", "token=t").digest() != "" {
		t.Error(digests)
	}
}

func TestServiceLeavesOutTheStepsOfAFailedLine(t *testing.T) {
	const log = "msg=waits next=\"ashlar service s3\"\nashlar: why\n        `ashlar doctor` finds:\nCRITICAL what\n  -> step\nFailed to start."
	if got := stepsInLog.ReplaceAllString(log, ""); got != "msg=waits\nashlar: why" {
		t.Errorf("%q", got)
	}
}

func TestServiceFollowsNoLinkToAnotherFileSystem(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this test needs the mount points of Linux")
	}
	parent := t.TempDir()
	link := filepath.Join(parent, "blocks")
	if err := os.Symlink("/dev/pts", link); err != nil {
		t.Fatal(err)
	}
	if disk := findDisk(link, "/dev/"); disk != "/dev/pts" {
		t.Errorf("the mount point /dev/pts is not found, but %q", disk)
	}
	for _, dir := range []string{link, parent, filepath.Join(parent, "absent")} {
		if disk := findDisk(dir, parent); disk != "" {
			t.Errorf("for %s, the blockserver's user would get %s", dir, disk)
		}
	}
}

func TestServiceOffersNoFolderOfTheSystem(t *testing.T) {
	for dir, isOffered := range map[string]bool{
		"/srv/ashlar/disk1": true, "/srv/ashlar/disk1/link": false, "/srv/ashlar": false, "/var/lib": false, "/": false,
	} {
		err := refuseFolder(filepath.FromSlash(dir), "ashlar-block")
		if strings.Contains(err.Error(), "install -d") != isOffered {
			t.Error(err)
		}
	}
}

func writeFileAndFolder(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o700)); err != nil {
		t.Fatal(err)
	}
}

func needLinux(t *testing.T) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("this test needs /proc of Linux")
	}
}

func TestAServerThatServesRepeatsNoStoredRestore(t *testing.T) {
	for isServing, want := range map[bool]string{true: "", false: "/gone"} {
		l := makeLine(t, "metaserver")
		l.adoptOneStartSettings("ASHLAR_METASERVER_RESTORE_FROM=/gone\n", isServing)
		if l.once["restore-from"] != want {
			t.Errorf("serving %v: %v", isServing, l.once)
		}
	}
}

func TestServiceRefusesWhatItsUnitOverrules(t *testing.T) {
	unit := &advice.Unit{Name: "ashlar-blockserver.service", EnvironmentFile: filepath.Join(t.TempDir(), "site.env")}
	writeFileAndFolder(t, unit.EnvironmentFile, "ASHLAR_BLOCKSERVER_ZONE=a\n")
	for flag, isRefused := range map[string]bool{"zone=a": false, "zone=b": true, "root-key-command=vault": true, "root-key-file=/new": false} {
		s := roleService{serviceLine: makeLine(t, "blockserver", flag)}
		s.former.environment = "ASHLAR_BLOCKSERVER_ROOT_KEY_FILE=/run/credentials/key"
		if err := s.refuseUnitVariables(unit); (err != nil) != isRefused {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

func TestTheResultOfARotationIsFound(t *testing.T) {
	noise := strings.Repeat("level=DEBUG\n", 10*maxLogLines)
	// The lines come from the code that writes them.
	logRotation := func(left ...string) string {
		var log strings.Builder
		atrest.Keys{Root: atrest.NewRootKey(), OldRoot: atrest.NewRootKey()}.LogRotation(slog.New(slog.NewJSONHandler(&log, nil)), left)
		return strings.TrimSpace(log.String())
	}
	complete, incomplete := logRotation(), logRotation("/disk")
	for log, want := range map[string]rotation{
		noise:                   {},
		complete + "\n" + noise: {isComplete: true, line: complete},
		incomplete + "\n" + complete + "\n" + noise: {line: incomplete},
	} {
		if got := findRotation(strings.NewReader(log)); got != want {
			t.Errorf("%+v is not %+v", got, want)
		}
	}
	s := roleService{serviceLine: makeLine(t, "blockserver", "old-root-key-file=/old"), stored: "ASHLAR_LOG_LEVEL=error\n"}
	if !s.hasSettings(parseSettings(s.listRotationSettings().applyTo(s.stored))) || s.hasSettings(parseSettings(s.stored)) {
		t.Error("the rotation runs at a log level that hides its result")
	}
}

func TestServiceTakesNoFolderOfAnotherRole(t *testing.T) {
	for owner, marker := range storeMarkers {
		dir := t.TempDir()
		writeFileAndFolder(t, filepath.Join(dir, marker), "")
		for role := range storeMarkers {
			for _, named := range []string{dir, filepath.Join(dir, "blocks")} {
				if err := refuseOtherRole(role, named); (err == nil) != (role == owner) {
					t.Errorf("%s on a disk of %s: %v", role, owner, err)
				}
			}
		}
	}
}

func TestAStoreStaysTheSameWhileItIsGivenAway(t *testing.T) {
	needLinux(t)
	parent, outside, marker := t.TempDir(), t.TempDir(), storeMarkers["server"]
	dir := filepath.Join(parent, "store")
	writeFileAndFolder(t, filepath.Join(dir, marker), "inside")
	writeFileAndFolder(t, filepath.Join(outside, marker), "outside")
	folder := openStore(dir, parent, marker)
	if folder == nil || openStore(dir, parent, storeMarkers["blockserver"]) != nil {
		t.Fatal("the store is not known by its marker")
	}
	defer folder.Close()
	if err := errors.Join(os.Rename(dir, dir+".moved"), os.Symlink(outside, dir)); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(pathOfOpen(folder) + marker); string(got) != "inside" || openStore(dir, parent, marker) != nil {
		t.Errorf("the link was followed: %q, %v", got, err)
	}
}

func TestAReplacedProgramIsNoticed(t *testing.T) {
	needLinux(t)
	content, err := os.ReadFile("/bin/sh")
	if err != nil {
		t.Skip(err)
	}
	program := filepath.Join(t.TempDir(), "sh")
	writeFileAndFolder(t, program, string(content))
	shell := exec.CommandContext(t.Context(), program)
	input, err := shell.StdinPipe()
	if err = errors.Join(err, shell.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = input.Close(), shell.Wait() }()
	pid := strconv.Itoa(shell.Process.Pid)
	if hasReplacedProgram(pid) || os.Remove(program) != nil || !hasReplacedProgram(pid) {
		t.Error("the program of the process is misjudged")
	}
}
