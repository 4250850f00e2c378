//go:build scenarios

package outages_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var binary string

func TestMain(m *testing.M) {
	os.Exit(cluster.PlainMain(func(built string) int {
		binary = built
		return m.Run()
	}))
}

var key = s3.OneKey{ID: "outages", Secret: "secret-of-the-outages"}

// files has the sizes of the current objects. The smallest is stored in the metadata.
var files = map[string]int{"a": 10, "b": 200_000, "c": 300_000}

func contentOf(size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size), byte(size >> 8)}).Read(content)
	return content
}

// site is a cluster with an S3 gateway behind a link.
type site struct {
	*ashlartest.Cluster
	link          *link
	endpoint, url string
}

// scene is what one command works with. other is nil unless the command needs it.
type scene struct {
	*testing.T
	dir        string
	own, other *site
}

func newScene(t *testing.T, c command) *scene {
	s := &scene{T: t, dir: t.TempDir()}
	s.own = s.startSite()
	if c.other.name != "" {
		s.other = s.startSite()
	}
	s.check(os.Mkdir(s.path(""), 0o700))
	c.prepare(s)
	return s
}

func (s *scene) path(name string) string { return filepath.Join(s.dir, "folder", name) }

func (s *scene) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *scene) startSite() *site {
	c := ashlartest.Start(s.T, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	handler, err := s3.New(s3.Config{Client: c.Client(), Keys: key})
	s.check(err)
	server := httptest.NewServer(handler)
	s.Cleanup(server.Close)
	l := &link{t: s.T, proxies: map[string]string{}, closeSession: func(id []byte) {
		err := c.Client().Ask(s.Context(), protocol.PathSessionClose, &pb.SessionCloseRequest{Session: id}, &pb.SessionCloseAnswer{})
		if err != nil && protocol.KindOf(err) != protocol.SessionExpired {
			s.Error(err)
		}
	}}
	l.add(c.BlockEndpoints()[0], blockserver)
	return &site{Cluster: c, link: l, endpoint: l.add(c.Endpoints()[0], metaserver), url: "http://" + l.add(server.Listener.Addr().String(), gateway)}
}

func (s *scene) createBucket(at *site, name string) {
	wait.Until(s, "the bucket is created", func() bool {
		_, err := at.Client().CreateBucket(s.Context(), name, client.BucketChange{Versioning: client.VersioningEnabled})
		return err == nil
	})
}

func (s *scene) put(at *site, name string, size int) {
	_, err := at.Client().Put(s.Context(), "docs", name, bytes.NewReader(contentOf(size)))
	s.check(err)
}

// fill makes the bucket "docs" with the files, noncurrent versions and a delete marker.
func (s *scene) fill(at *site) {
	s.createBucket(at, "docs")
	s.put(at, "b", 150_000)
	s.put(at, "deleted", 20)
	err := at.Client().Delete(s.Context(), "docs", "deleted")
	s.check(err)
	for name, size := range files {
		s.put(at, name, size)
	}
}

// versions reads all versions of a bucket, and describes them without their ids.
func (s *scene) versions(at *site, bucket string, opts ...client.Option) (lines []string) {
	for v, err := range at.Client().ListVersions(s.Context(), bucket, append(opts, client.AcceptIncomplete())...) {
		s.check(err)
		if v.DeleteMarker {
			lines = append(lines, v.Name+" is deleted")
			continue
		}
		r, err := at.Client().Get(s.Context(), bucket, v.Name, client.WithVersionID(v.VersionID))
		s.check(err)
		content, err := io.ReadAll(r)
		s.check(errors.Join(err, r.Close()))
		lines = append(lines, fmt.Sprint(v.Name, " ", protocol.HashOf(content)))
	}
	return lines
}

func (s *scene) equal(got, want []string) {
	s.Helper()
	if !slices.Equal(got, want) {
		s.Errorf("got the versions\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// oneVersionEach is what versions returns for a copy of the files.
func oneVersionEach(prefix string) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		lines = append(lines, fmt.Sprint(prefix, name, " ", protocol.HashOf(contentOf(files[name]))))
	}
	return lines
}

// run runs a command, and passes each line of its output to watch, which may be nil.
func (s *scene) run(line string, watch func(string)) (code int, output string) {
	if s.other != nil {
		line = strings.NewReplacer("URL", s.other.url, "SITE", s.other.endpoint).Replace(line)
	}
	ctx, cancel := context.WithTimeout(s.Context(), 2*wait.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, strings.Fields(line)...)
	cmd.Dir = s.dir
	cmd.Env = []string{
		"HOME=" + s.dir, "TMPDIR=" + s.dir, "ASHLAR_ENDPOINTS=" + s.own.endpoint, "AWS_ACCESS_KEY_ID=" + key.ID, "AWS_SECRET_ACCESS_KEY=" + key.Secret,
	}
	pipe, err := cmd.StdoutPipe()
	s.check(err)
	cmd.Stderr = cmd.Stdout
	s.check(cmd.Start())
	var all strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(pipe, &all)); lines.Scan(); {
		if watch != nil {
			watch(lines.Text())
		}
	}
	_ = cmd.Wait() // The exit code says it.
	return cmd.ProcessState.ExitCode(), all.String()
}

func (s *scene) succeed(line string) {
	s.Helper()
	if code, output := s.run(line, nil); code != 0 {
		s.Fatalf("ashlar %s: exit code %d\n%s", line, code, output)
	}
}
