//go:build scenarios

package exports_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/twins"
	"github.com/ashlar/ashlar/integration/wait"
)

func (s *shell) fill() {
	for name, size := range map[string]int{"sea.jpg": 70_000, "hill.jpg": 9, "empty": 0, "2024/a b+ü%41&.txt": 100, "old/gone": 5, "film": 11 << 20} {
		s.check(s.put(name, size))
	}
}

// checkTarget exports twice, restores, and damages the export. target has the arguments for ashlar, and remote the name for rclone.
func (s *shell) checkTarget(target, remote string) {
	compare := func() {
		s.run("rclone check --download originals " + remote + "/photos")
		s.run("rm -rf copy; rclone copy " + remote + "/photos copy; diff -r originals copy")
		s.run(`dates() { find $1 -type f -printf '%P %Ts\n' | sort; }; diff <(dates originals) <(dates copy)`)
		s.run("ashlar export verify " + target)
	}
	s.run("ashlar export " + target + "; cp -r originals first")
	compare()
	s.check(s.put("film", 6<<20+1))
	s.run("ashlar rm photos/old/gone; rm -r originals/old")
	s.run("ashlar export "+target, "sent 1 file ")
	compare()

	// The names a and a/b cannot both be files.
	s.run("for name in sea.jpg/below 2024; do echo $name | ashlar put - photos/$name; done")
	s.run("ashlar export " + target + "; ashlar export verify " + target)
	s.run("ashlar export "+target, "sent 0 files")
	// A file takes the place of a folder, which SeaweedFS may not have removed yet.
	s.run("echo old | ashlar put - photos/old; ashlar export " + target + "; ashlar export verify " + target)
	s.checkRestore(target)

	path := filepath.Join(s.dir, "copy", "film")
	content, err := os.ReadFile(path)
	s.check(err)
	s.run("ashlar import " + target + " photos --into back --at 1; ashlar cp -r ashlar://back ./back; diff -r first back")
	content[len(content)/2] ^= 1
	s.check(os.WriteFile(path, content, 0o600))
	s.run("rclone copyto -I copy/film " + remote + "/photos/film; rclone deletefile " + remote + "/photos/hill.jpg")
	s.expect(7, "ashlar export verify "+target, "photos/film", "photos/hill.jpg", " 2 missing or damaged")
	s.expect(10, "ashlar import "+target+" photos --into damaged", `photos/film" .* is damaged`, `photos/hill.jpg" is missing`)
	s.run("ashlar import --forget damaged") // An unfinished bucket would not be exported.
	s.run("ashlar export --verify 100 "+target+" --bucket photos; ashlar export verify "+target, "sent again")
	s.run("ashlar mv photos/film photos/moved; ashlar export --bucket photos "+target+"; ashlar export verify "+target, "sent 0 files.* copied . within")
}

// checkRestore imports the latest run into an empty cluster.
func (s *shell) checkRestore(target string) {
	c := ashlartest.Start(s.T, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	s.run("ASHLAR_ENDPOINTS=" + strings.Join(c.Endpoints(), ",") + " ashlar import " + target)
	twins.RequireEqual(s, s.client, c.Client(), "photos")
}

func TestFolder(t *testing.T) {
	s := newShell(t)
	s.fill()
	s.expect(1, "ashlar export ./usb", "does not exist; mount")
	s.run("mkdir usb")
	s.checkTarget("./usb", "usb")
	s.expect(5, "flock usb/.ashlar-work/lock ashlar export ./usb", "another export")
}

func TestOtherStores(t *testing.T) { otherstores.Each(t, checkStore) }

func TestAnotherCluster(t *testing.T) {
	endpoint := newShell(t).startGateway()
	if !otherstores.CreateBucket(t, endpoint) {
		t.Fatal("the gateway creates no bucket")
	}
	checkStore(t, endpoint)
}

func (s *shell) startGateway() string {
	g, err := s3.New(s3.Config{Client: s.client, Keys: s3.OneKey{ID: otherstores.KeyID, Secret: otherstores.Secret}})
	s.check(err)
	server := httptest.NewServer(g)
	s.Cleanup(server.Close)
	return server.URL
}

// checkStore first kills a run in the middle of a multipart upload.
func checkStore(t *testing.T, endpoint string) {
	s := newShell(t)
	tier.NeedProgram(t, "age")
	s.fill()
	s.addRemote("other", endpoint)
	var stalled atomic.Bool
	forward := httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(endpoint, "://") }}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("partNumber") == "2" && !stalled.Swap(true) {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	target := proxy.URL + "/backup/site --from-env"
	first := s.command("exec ashlar export " + target)
	first.Stderr = t.Output()
	s.check(first.Start())
	wait.Until(t, "the export sends a second part", stalled.Load)
	s.expect(5, "ashlar export "+target, "another export is writing")
	_, _ = first.Process.Kill(), first.Wait()
	s.expect(5, "HOME=$TMPDIR ashlar export "+target, "--break-lock")
	const countUploads = "rclone backend list-multipart-uploads other:backup | grep -c UploadId"
	s.run(countUploads)
	s.checkTarget(target, "other:backup/site")
	s.expect(1, countUploads, "^0")
	encrypted := endpoint + "/backup/encrypted --from-env --age-identity export.key"
	s.run("age-keygen -o export.key; ashlar export " + encrypted)
	s.checkRestore(encrypted)
	s.expect(2, "ashlar export --from-env "+endpoint+"/missing", `no bucket "missing"`)
	s.expect(9, "AWS_SECRET_ACCESS_KEY=mistyped ashlar export "+target, "check the key")
}

func TestFullAndUnmountedDisk(t *testing.T) {
	s := newShell(t)
	if out, err := s.command("mkdir usb; mount -t tmpfs -o size=8m tmpfs usb").CombinedOutput(); err != nil {
		t.Skipf("mounting needs root: %s", out)
	}
	defer func() { _ = s.command("umount usb").Run() }()
	s.check(s.put("film", 1000))
	s.run("ashlar export ./usb; cp originals/film first")
	s.check(s.put("film", 9<<20))
	s.expect(8, "ashlar export ./usb", "is full")
	s.run("ashlar export verify ./usb; ashlar import ./usb photos --into back; ashlar get back/film - | cmp - first")
	s.run("mount -o remount,size=32m usb; ashlar export ./usb; diff -r originals usb/photos")
	s.run("mount -o remount,ro usb; ashlar export verify ./usb")
	s.checkRestore("./usb")
	s.expect(4, "ashlar export ./usb", "read-only file system")
	s.expect(1, "umount usb; ashlar export ./usb", "not mounted", "export forget")
	s.run("ls -A usb", "^$")
	s.run("ashlar export forget usb; ashlar export ./usb")
}

func TestStatusAndDoctor(t *testing.T) {
	s := newShell(t)
	s.check(s.put("sea.jpg", 10))
	const doctor = "{ ashlar doctor || true; } | grep 'no export to .*/usb has completed'"
	s.run("mkdir usb; ashlar export ./usb --expect-every 24h; ashlar status", `export +to .+/usb: .+ old, 1 bucket, 10 B`)
	s.expect(1, doctor)
	s.run("ashlar export ./usb --expect-every 1s")
	wait.Until(t, "doctor misses the next export", func() bool { return s.command(doctor).Run() == nil })
	s.run(`ashlar export forget "$(ashlar status -o json | jq -r '.exports[0].target')"`)
	s.expect(1, doctor)
	s.expect(3, "ashlar export forget usb")
}

// TestAgeAndJq runs the commands of the manual.
func TestAgeAndJq(t *testing.T) {
	s := newShell(t)
	tier.NeedProgram(t, "age")
	page := manual.Read(t, "../../docs/operate/export.md")
	follow := func(heading string) {
		script := manual.FirstBlockIn(t, manual.Section(t, page, heading), "sh")
		s.run(strings.ReplaceAll(script, "/mnt/usb/ashlar", "./usb"))
	}
	s.fill()
	for i := range 130 { // enough for an index
		s.check(s.put(strconv.Itoa(i), 1))
	}
	s.run("mkdir usb; echo confidential | ashlar put - photos/sea.jpg")
	follow("Encrypt for an untrusted target")
	s.check(s.put("sea.jpg", 200_000))
	s.run("ashlar export ./usb --age-identity export.key; rm ashlar")
	s.expect(1, "tar c usb | grep -aE 'confidential|photos|sea.jpg'")
	follow("Get a file back with age and jq")
	s.run("cmp sea.jpg originals/sea.jpg")
}
