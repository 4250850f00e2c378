package minioimport

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/minio/miniofolder/miniotest"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestMove(t *testing.T) {
	folders, seen := miniotest.Unpack(t, "one-drive")
	c := newSite(t).cluster.Client()
	run := func(m s3.Import) (Outcome, error) {
		m.Client, m.AllowUnencrypted = c, true
		m.Source.MinIO = &s3.MinIOFolders{Folders: folders, KMSKey: miniotest.KMSKey, RootUser: miniotest.RootUser}
		m.Problem = func(p s3.ImportProblem) { t.Logf("%+v", p) }
		return Move{Import: m}.Run(t.Context())
	}
	expect := func(m s3.Import, versions, lost int, wantRules bool) {
		t.Helper()
		got, err := run(m)
		if err != nil || got.Versions != int64(versions) || got.Lost != lost || got.LeftOut != 0 {
			t.Fatalf("%+v, %v; want %d versions, and %d lost", got, err, versions, lost)
		}
		const rules = pb.SettingKind_SETTING_KIND_LIFECYCLE
		b, err := c.Bucket(t.Context(), "plain", client.WithSettings(rules))
		if _, has := b.Setting(rules); err != nil || has != wantRules {
			t.Fatalf("the bucket has lifecycle rules: %t, %v", has, err)
		}
	}
	damage := func(pattern string) (repair func()) {
		paths, _ := filepath.Glob(filepath.Join(folders[0], pattern))
		content, err := os.ReadFile(paths[0])
		flip := func() {
			content[len(content)/4] ^= 1
			if err != nil || os.WriteFile(paths[0], content, 0o600) != nil {
				t.Fatal("cannot change", paths[0], err)
			}
		}
		flip()
		return flip
	}
	setQuota := func(objects int64) {
		if _, err := c.SetBucket(t.Context(), "plain", client.BucketChange{QuotaObjects: &objects}); err != nil {
			t.Fatal(err)
		}
	}
	expectQuota := func(want bool) {
		t.Helper()
		if b, err := c.Bucket(t.Context(), "versioned"); err != nil || (b.Quota.Bytes > 0) != want {
			t.Fatalf("the quota is %+v, %v", b.Quota, err)
		}
	}

	repair := damage("plain/large/*/part.1")
	expect(s3.Import{HoldLifecycle: true}, len(seen)-1, 1, false)
	expectQuota(false)
	expect(s3.Import{OnlySettings: true}, 0, 0, true)
	expectQuota(true)
	repair()
	setQuota(1)
	if got, err := run(s3.Import{SkipFailed: true}); err == nil || got.Lost > 0 {
		t.Fatalf("a full cluster gives %+v, %v", got, err)
	}
	setQuota(0)
	expect(s3.Import{}, len(seen), 0, true)

	// What cannot be read is not taken for deleted.
	repair = damage("plain/empty/xl.meta")
	expect(s3.Import{Delete: true}, len(seen)-1, 1, true)
	repair()
	expect(s3.Import{Verify: true}, len(seen), 0, true)
	damage(".minio.sys/config/iam/policies/read-plain/policy.json/xl.meta")
	expect(s3.Import{}, len(seen), 1, true)
}

func TestMoveNamesLeftovers(t *testing.T) {
	folders, _ := miniotest.Unpack(t, "four-drives")
	for i := range 101 {
		noError(t, os.CopyFS(filepath.Join(folders[0], "plain", fmt.Sprint("left", 100+i)), os.DirFS(filepath.Join(folders[0], "plain", "dir0"))))
	}
	var said strings.Builder
	m := Move{Identities: func(r Result) { fmt.Fprintln(&said, r.Problems) }}
	m.Client, m.DryRun, m.Quick = newSite(t).cluster.Client(), true, true
	m.Source.MinIO = &s3.MinIOFolders{Folders: folders, RootUser: miniotest.RootUser}
	m.Problem = func(p s3.ImportProblem) { fmt.Fprintf(&said, "%s/%s: %s\n", p.Bucket, p.Name, p.What) }
	if got, err := m.Run(t.Context()); err != nil || got.Lost > 0 {
		t.Errorf("%+v, %v", got, err)
	}
	for part, want := range map[string]bool{
		"plain/left199: a minority": true, "left200": false, "101 objects": true, "1 unfinished multipart upload": true,
	} {
		if strings.Contains(said.String(), part) != want {
			t.Errorf("%q is said: %t\n%s", part, !want, &said)
		}
	}
}
