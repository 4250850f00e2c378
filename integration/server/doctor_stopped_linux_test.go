//go:build scenarios

package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
)

func TestDoctorOnTheFoldersOfAStoppedServer(t *testing.T) {
	m := newMachines(t, "one")[0]
	t.Parallel()
	in := func(name string) string { return filepath.Join(m.Dir, name) }
	ask := func(args ...string) string {
		t.Helper()
		cmd := m.Command(args...)
		out, _ := cmd.CombinedOutput()
		t.Logf("%v:\n%s", args, out)
		if cmd.ProcessState.ExitCode() != 5 || strings.Contains(string(out), "ashlar dev") {
			t.Errorf("exit code %d, or a new store is advised", cmd.ProcessState.ExitCode())
		}
		return string(out)
	}
	m.Start("disk", "--metadata-dir", "ssd")
	m.Stop()
	expect(t, ask("status"), "does not run", "server "+in("disk")+" --metadata-dir "+in("ssd"))
	expect(t, ask("bucket", "list"), "ashlar doctor")

	must(t, os.Rename(in("ssd"), in("away")))
	rebuild := "rebuild --data " + in("disk") + " --data " + in("ssd")
	expect(t, m.Refused("disk", "--metadata-dir", "ssd"), rebuild)
	expect(t, ask("doctor"), "mount the disk at "+in("ssd"), rebuild)
	must(t, os.Rename(in("away"), in("ssd")))

	// The advice for a copy must not lead to the original.
	must(t, os.CopyFS(in("copy"), os.DirFS(in("disk"))))
	if said := ask("doctor", "copy"); !strings.Contains(said, "none of the folders") || strings.Contains(said, "--data") {
		t.Error("a copy is mixed with its original")
	}

	must(t, os.RemoveAll(in("home")))
	must(t, os.RemoveAll(in("ssd/meta/replica")))
	expect(t, ask("doctor", "disk", "ssd"), "damaged", rebuild)
}

// serviceScript sets up what the package does, in namespaces of its own.
const serviceScript = `
set -eu
exec 3<"$0"
ip link set lo up
for folder in /var/lib ~root /dev/shm /mnt; do mount -t tmpfs -o mode=1777,size=8g none $folder; done
cat <&3 >/mnt/ashlar; chmod 755 /mnt/ashlar
export HOME=~root PATH=/mnt:$PATH
cd /mnt
install -d -m 700 -o 990 -g 990 /var/lib/ashlar
service="env HOME=/var/lib/ashlar setpriv --reuid 990 --regid 990 --clear-groups"
start() { : >log; "$@" ashlar server /var/lib/ashlar/data >log 2>&1 & pid=$!; until grep -q 'serves S3' log; do kill -0 $pid; sleep 0.1; done; }
stop() { kill $pid; wait $pid; }
start $service; ashlar bucket create by-root; stop
ashlar doctor || true
start env; stop; cat log
ashlar doctor >said || true; cat said
sh -c "$(grep -m 1 'chown -R' said)"
start $service; ashlar bucket show by-root; stop
`

func TestRootFindsTheService(t *testing.T) {
	needMachines(t)
	t.Parallel()
	if exec.Command("setpriv", "--reuid", "990", "true").Run() != nil {
		t.Skip("this test needs a second user")
	}
	cmd := exec.Command("timeout", "-s", "KILL", "300", "unshare", "--net", "--mount", "--pid", "--kill-child", "sh", "-c", serviceScript, ashlar)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	cluster.EndWithTest(cmd)
	out, err := cmd.CombinedOutput()
	t.Log(string(out))
	must(t, err)
	expect(t, string(out), "does not run", "runs as root, on a disk of another user", "belongs to root", "chown -R 990:990 /var/lib/ashlar/data")
}
