package miniofolder

import (
	"bytes"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
)

func observeServer(t *testing.T, server *miniotest.Server) []miniotest.Seen {
	return miniotest.Observe(t, server.URL, miniotest.RootUser, miniotest.RootPassword)
}

func eachRelease(t *testing.T, test func(t *testing.T, program string)) {
	tier.Need(t, tier.Full)
	for _, program := range miniotest.Releases(t) {
		t.Run(filepath.Base(program), func(t *testing.T) { test(t, program) })
	}
}

func TestRandomHistories(t *testing.T) {
	eachRelease(t, func(t *testing.T, program string) {
		for name, c := range map[string]miniotest.Config{
			// MinIO chooses ChaCha20 on a CPU without AES instructions.
			"one drive":   {Compress: true, KMS: true, Env: []string{"GODEBUG=cpu.aes=off"}},
			"four drives": {Compress: true, KMS: true, Drives: 4},
			"two sets":    {Drives: 10, Env: []string{"MINIO_ERASURE_SET_DRIVE_COUNT=5"}},
		} {
			t.Run(name, func(t *testing.T) {
				c.Program = program
				server := miniotest.Start(t, c)
				server.WriteHistory(chance.Seed(t), tier.Pick(0, 80, 500))
				seen := observeServer(t, server)
				identities := server.ExportIdentities()
				server.Stop()
				t.Logf("%d versions", len(seen))
				s := open(t, server.Folders...)
				compareAll(t, s, seen)
				checkSettings(t, s)
				compareIdentities(t, s, identities)
				checkDamage(t, server.Folders, seen)
			})
		}
	})
}

func TestRunningAndChangesAreNoticed(t *testing.T) {
	eachRelease(t, func(t *testing.T, program string) {
		server := miniotest.Start(t, miniotest.Config{Program: program, Drives: 4, KMS: true})
		server.Do(http.MethodPut, "files", nil)
		server.Do(http.MethodPut, "files/a", []byte("a"))
		server.MC("admin", "user", "add", "m", "alice", "alice-secret")
		_, err := Open(t.Context(), Config{Folders: server.Folders})
		expect(t, err, ErrRunning)
		same(t, runtime.GOOS == "linux", strings.Contains(err.Error(), "as process"))

		server.Stop()
		s := open(t, server.Folders...)
		before := must(s.Fingerprint(t.Context()))
		start := must(s.LastStart())
		server.Restart()
		expect(t, s.CheckStopped(), ErrRunning)
		same(t, false, start == must(s.LastStart()))
		s.opened = must(s.readActivity())
		wait.Until(t, "an idle MinIO shows in its files", func() bool { return errors.Is(s.CheckStopped(), ErrRunning) })
		server.Stop()
		same(t, before, must(open(t, server.Folders...).Fingerprint(t.Context())))

		const tags = "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
		for _, target := range []string{"files/a?tagging", "files?tagging", "minio/admin/v3/set-user-status?accessKey=alice&status=disabled"} {
			server.Restart()
			server.Await("minio/admin/v3/user-info?accessKey=alice")
			server.Do(http.MethodPut, target, []byte(tags))
			server.Stop()
			after := must(open(t, server.Folders...).Fingerprint(t.Context()))
			if after == before {
				t.Errorf("%s has not changed the fingerprint", target)
			}
			before = after
		}
	})
}

func TestTiersReplicasAndCustomerKeys(t *testing.T) {
	eachRelease(t, func(t *testing.T, program string) {
		server := miniotest.Start(t, miniotest.Config{Program: program, TLS: true, Compress: true})
		remote := miniotest.Start(t, miniotest.Config{Program: program})
		content := bytes.Repeat([]byte("text "), 2000)
		for _, s := range []*miniotest.Server{server, remote} {
			s.Do(http.MethodPut, "files", nil)
			s.Do(http.MethodPut, "replicated", nil, "X-Amz-Bucket-Object-Lock-Enabled", "true")
		}
		server.MC("ilm", "tier", "add", "minio", "m", "COLD", "--endpoint", remote.URL, "--bucket", "files",
			"--access-key", miniotest.RootUser, "--secret-key", miniotest.RootPassword)
		server.Do(http.MethodPut, "files?lifecycle", []byte("<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>cold</Prefix></Filter>"+
			"<Transition><Days>0</Days><StorageClass>COLD</StorageClass></Transition></Rule></LifecycleConfiguration>"))
		server.MC("replicate", "add", "m/replicated", "--remote-bucket",
			strings.Replace(remote.URL, "//", "//"+miniotest.RootUser+":"+miniotest.RootPassword+"@", 1)+"/replicated")
		for _, name := range []string{"files/cold", "files/cold-deleted", "replicated/a"} {
			server.Do(http.MethodPut, name, content)
			wait.Until(t, name+" is at the other server", func() bool {
				h, _ := server.Do(http.MethodHead, name, nil)
				return h.Get("X-Amz-Storage-Class") == "COLD" || h.Get("X-Amz-Replication-Status") == "COMPLETED"
			})
		}
		remote.Stop()
		server.Do(http.MethodDelete, "files/cold-deleted", nil)
		server.Do(http.MethodPut, "files/customer", content, miniotest.CustomerKeyHeaders(content[:32])...)
		server.Do(http.MethodPut, "files/copied.txt", content)
		server.Do(http.MethodPut, "files/copied.txt", nil, "X-Amz-Copy-Source", "files/copied.txt", "X-Amz-Metadata-Directive", "REPLACE")
		server.Stop()

		s := open(t, server.Folders...)
		for name, want := range map[string]error{"cold": ErrTiered, "customer": ErrSSEC} {
			_, err := get(t, s, "files", name)
			expect(t, err, want)
		}
		same(t, []string{"cold", "copied.txt", "customer"}, names(t, s, "files", ""))
		same(t, content, must(get(t, s, "files", "copied.txt")))
		same(t, content, must(get(t, s, "replicated", "a")))
		same(t, content, must(get(t, open(t, remote.Folders...), "replicated", "a")))
		same(t, true, must(s.Settings(t.Context(), "replicated")).Replication != nil)
	})
}

func TestDriveThatWasOffline(t *testing.T) {
	eachRelease(t, func(t *testing.T, program string) {
		server := miniotest.Start(t, miniotest.Config{Program: program, Drives: 4})
		for _, name := range []string{"files", "files/replaced", "files/deleted"} {
			server.Do(http.MethodPut, name, nil)
		}
		server.Stop()
		stale := filepath.Join(t.TempDir(), "stale")
		expect(t, os.Rename(server.Folders[3], stale), nil)
		write(t, server.Folders[3], "", nil)
		server.Restart()
		server.Do(http.MethodPut, "files/replaced", []byte("new"))
		server.Do(http.MethodPut, "files/added", []byte("new"), "X-Amz-Storage-Class", "REDUCED_REDUNDANCY")
		server.Do(http.MethodDelete, "files/deleted", nil)
		// MinIO sometimes brings back a bucket that is deleted now, so the leftover of one is made here.
		expect(t, os.Mkdir(filepath.Join(stale, "gone"), 0o700), nil)
		seen := observeServer(t, server)
		server.Stop()
		s := open(t, append(server.Folders[:3:3], stale)...)
		same(t, []string{"files"}, must(s.Buckets(t.Context())))
		compareAll(t, s, seen)
	})
}
