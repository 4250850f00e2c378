//go:build scenarios

package restore

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/copy/export"
	"github.com/ashlar/ashlar/cmd/internal/copy/export/target"
	"github.com/ashlar/ashlar/cmd/internal/copy/replicate"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bed is two clusters, and the bucket and the export of one test.
type bed struct {
	*testing.T
	from, to       *client.Client
	bucket, folder string
}

func (b *bed) must(_ any, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *bed) create(settings client.BucketChange) {
	b.Helper()
	b.must(b.from.CreateBucket(b.Context(), b.bucket, settings))
}

func (b *bed) put(c *client.Client, name, content string, opts ...client.Option) {
	b.Helper()
	b.must(c.Put(b.Context(), b.bucket, name, strings.NewReader(content), opts...))
}

// expectContent takes "" for a missing object.
func (b *bed) expectContent(name, want string) {
	b.Helper()
	var got []byte
	if r, err := b.to.Get(b.Context(), b.bucket, name, client.Ciphertext()); !errors.Is(err, client.ErrNotFound) {
		b.must(nil, err)
		defer r.Close()
		got, err = io.ReadAll(r)
		b.must(nil, err)
	}
	if string(got) != want {
		b.Fatalf("%s has %.20q, and should have %.20q", name, got, want)
	}
}

func (b *bed) export() {
	b.Helper()
	b.exportKeeping(time.Hour)
}

func (b *bed) exportKeeping(keep time.Duration) {
	b.Helper()
	files, err := target.OpenFolder(b.folder)
	b.must(nil, err)
	defer files.Close()
	b.must(export.Write(b.Context(), export.Config{
		Client: b.from, Target: files, Buckets: []string{b.bucket}, Keep: keep, TempDir: b.TempDir(),
		Identities: replicate.CollectIdentities, AllowUnencrypted: true,
	}))
}

func (b *bed) open() *export.Reader {
	b.Helper()
	files, err := target.OpenFolder(b.folder)
	b.must(nil, err)
	b.Cleanup(func() { _ = files.Close() })
	r, err := export.Open(b.Context(), files, nil)
	b.must(nil, err)
	return r
}

func (b *bed) runAt(at string) export.Run {
	b.Helper()
	run, err := ChooseRun(b.open(), at, time.Now())
	b.must(nil, err)
	return run
}

// try imports one name at a time, and returns the problems.
func (b *bed) try(ctx context.Context, cfg Config) (last s3.ImportProgress, problems []string, err error) {
	watch := cfg.Progress
	cfg.Client, cfg.Export, cfg.Parallel = b.to, b.open(), 1
	if cfg.Run.Number == 0 {
		cfg.Run = b.runAt("")
	}
	cfg.Progress = func(p s3.ImportProgress) {
		if last = p; watch != nil {
			watch(p)
		}
	}
	cfg.Problem = func(p s3.ImportProblem) {
		if !p.Warning {
			problems = append(problems, p.Name+": "+p.What)
		}
	}
	_, err = Import(ctx, cfg)
	return last, problems, err
}

// expectImport requires the number of copied versions, and a fragment of each problem.
func (b *bed) expectImport(cfg Config, copied int64, fragments ...string) {
	b.Helper()
	last, problems, err := b.try(b.Context(), cfg)
	if b.must(nil, err); last.Copied != copied || !slices.EqualFunc(problems, fragments, strings.Contains) {
		b.Fatalf("copied %d with the problems %q; want %d and %q", last.Copied, problems, copied, fragments)
	}
}

// may asks the new cluster. An empty key is an anonymous client.
func (b *bed) may(key, action, name string) bool {
	resp, err := admin.New(b.to).KeyCan(b.Context(), &pb.KeyCanRequest{Id: key, Action: action, Bucket: b.bucket, Name: name})
	if err != nil {
		b.Error(err)
	}
	return resp.GetAllowed()
}

func (b *bed) newKey(c *client.Client, verbs access.Verbs, bucket string) string {
	b.Helper()
	made, err := admin.New(c).CreateKey(b.Context(), &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(verbs), Bucket: bucket}}})
	b.must(nil, err)
	return made.GetKey().GetId()
}

func (b *bed) publicPolicy() *client.Settings {
	return &client.Settings{client.PolicySetting(
		`{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"` + arnOf(b.bucket) + `/*"}]}`)}
}

func (b *bed) flipBit(path string) {
	b.Helper()
	data, err := os.ReadFile(path)
	b.must(nil, err)
	data[len(data)/2] ^= 1
	b.must(nil, os.WriteFile(path, data, 0o600))
}

func (b *bed) expectDamage(fragments ...string) {
	b.Helper()
	var found []string
	b.must(Verify(b.Context(), b.open(), 1, func(_ Verified, d *Damage) {
		if d != nil {
			found = append(found, d.Problem)
		}
	}))
	if !slices.EqualFunc(found, fragments, strings.Contains) {
		b.Fatalf("verify reports %q; want %q", found, fragments)
	}
}
