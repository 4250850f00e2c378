package serve

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/app"
	"github.com/ashlar/ashlar/protocol"
)

func parseService(line ...string) (serviceSettings, error) {
	a := app.New(app.Config{Out: &bytes.Buffer{}, Err: io.Discard, Env: func(string) (string, bool) { return "", false }})
	root := &cobra.Command{Use: "ashlar"}
	a.BindFlags(root)
	root.AddCommand(MetaserverCommand(a), BlockserverCommand(a))
	role, _, err := root.Find(line[:1])
	if err != nil {
		return nil, err
	}
	return parseServiceFlags(role, line[1:])
}

func TestServiceSettings(t *testing.T) {
	settings, err := parseService("blockserver", "--data", "/a", "--data=/b", "--zone", "old", "--zone", `"rack" $1`, "--log-level", "debug", "--token", "secret")
	if err != nil {
		t.Fatal(err)
	}
	const (
		kept   = "# A comment.\n#ASHLAR_BLOCKSERVER_DATA=/example\n"
		before = kept + " ASHLAR_BLOCKSERVER_DATA=/old\nASHLAR_BLOCKSERVER_TOKEN=old\nASHLAR_BLOCKSERVER_LISTEN=host4"
		want   = kept + "ASHLAR_BLOCKSERVER_LISTEN=host4\nASHLAR_BLOCKSERVER_DATA=/a,/b\n" +
			`ASHLAR_BLOCKSERVER_ZONE="\"rack\" \$1"` + "\nASHLAR_LOG_LEVEL=debug\n"
	)
	if got := settings.withRemoved("blockserver", "token").applyTo(before); got != want {
		t.Errorf("the file is\n%s\nand not\n%s", got, want)
	}
}

func TestServiceRefusesFlags(t *testing.T) {
	for line, says := range map[string]string{
		"blockserver --format":                 "by hand",
		"metaserver --listen-first 1s":         "by hand",
		"metaserver --restore-from backup":     "by hand",
		"metaserver --recover-from-survivor":   "by hand",
		"metaserver --dir meta":                "/var/lib/ashlar-meta",
		"metaserver --quorum many":             "--quorum",
		"metaserver --lisen host1":             "--lisen",
		"metaserver host1":                     "only flags",
		"blockserver --zone a\nASHLAR_USE_KEY": "line break",
	} {
		_, err := parseService(strings.Split(line, " ")...)
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", line, err)
		}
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
		err := refuseFolder(filepath.FromSlash(dir))
		if strings.Contains(err.Error(), "install -d") != isOffered {
			t.Error(err)
		}
	}
}
